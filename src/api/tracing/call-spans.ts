/**
 * Turns a recorded call into spans. The server span has the name and attributes of etcd's. No span
 * has a key, a value, a user or an error's text, which can name a key.
 */
import { Code } from "#errors";
import type { Clock } from "#io";
import { type Context, SpanKind, SpanStatusCode, trace, type Tracer } from "@opentelemetry/api";
import { millisToHrTime } from "@opentelemetry/core";
import type { RecordedCall, Stage } from "./call-recorder.ts";

const CODE_NAMES = new Map<number, string>(
  Object.entries(Code).map(([name, code]) => [code, name]),
);

/** The codes that OpenTelemetry's conventions count as the server's failure, not the client's. */
const SERVER_ERRORS: ReadonlySet<number> = new Set([
  Code.UNKNOWN,
  Code.DEADLINE_EXCEEDED,
  Code.UNIMPLEMENTED,
  Code.INTERNAL,
  Code.UNAVAILABLE,
  Code.DATA_LOSS,
]);

/** The wall clock has whole milliseconds, so a smaller difference is no sign that it was set. */
const CLOCK_STEP_MS_MIN = 2;

export function spanCountOf({ stages }: RecordedCall): number {
  return 1 + stages.length + stages.filter(({ child }) => child !== undefined).length;
}

export class CallSpans {
  readonly #tracer: Tracer;
  readonly #clock: Clock;
  /** The wall time at which the monotonic clock read 0. */
  #originMs = performance.timeOrigin;

  constructor(tracer: Tracer, clock: Clock) {
    this.#tracer = tracer;
    this.#clock = clock;
  }

  /** Builds and ends `spanCountOf(call)` spans. `path` is the gRPC method's. */
  emit(path: string, parent: Context, call: RecordedCall): void {
    const originMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    if (Math.abs(originMs - this.#originMs) >= CLOCK_STEP_MS_MIN) this.#originMs = originMs;
    const name = path.slice(1);
    const attributes = {
      "rpc.system.name": "grpc",
      "rpc.method": name,
      "rpc.response.status_code": CODE_NAMES.get(call.code),
    };
    const options = { kind: SpanKind.SERVER, startTime: this.#timeOf(call.startMs), attributes };
    const span = this.#tracer.startSpan(name, options, parent);
    if (SERVER_ERRORS.has(call.code)) span.setStatus({ code: SpanStatusCode.ERROR });
    const context = trace.setSpan(parent, span);
    for (const stage of call.stages) this.#emitStage(stage, context);
    span.end(this.#timeOf(call.endMs));
  }

  #emitStage({ name, startMs, endMs, attributes = {}, child }: Stage, parent: Context): void {
    const options = { startTime: this.#timeOf(startMs), attributes };
    const span = this.#tracer.startSpan(name, options, parent);
    if (child !== undefined) this.#emitStage(child, trace.setSpan(parent, span));
    span.end(this.#timeOf(endMs));
  }

  #timeOf(monotonicMs: number): [number, number] {
    return millisToHrTime(this.#originMs + monotonicMs);
  }
}
