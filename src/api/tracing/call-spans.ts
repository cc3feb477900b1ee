/**
 * Turns a recorded call into spans. The server span has the same name and attributes as in etcd.
 * Spans never contain keys, values, user names or error messages (which can quote a key).
 */
import { Code } from "#errors";
import {
  type Context,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from "@opentelemetry/api";
import { millisToHrTime, TraceState } from "@opentelemetry/core";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import { AlwaysOnSampler, type ReadableSpan, TracerProvider } from "@opentelemetry/sdk-trace";
import type { TracedCall } from "./call-queue.ts";
import type { Stage } from "./call-recorder.ts";
import type { SampledParent } from "./sampling.ts";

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

export class CallSpans {
  readonly #tracer: Tracer;
  readonly #ended: ReadableSpan[] = [];

  /** Sets up the tracer. If `instanceId` is empty, spans have no service instance ID. */
  constructor({ serviceName, instanceId }: { serviceName: string; instanceId: string }) {
    const service = resourceFromAttributes({
      "service.name": serviceName,
      ...(instanceId !== "" && { "service.instance.id": instanceId }),
    });
    const collect = {
      onStart: () => {},
      onEnd: (span: ReadableSpan) => void this.#ended.push(span),
      forceFlush: () => Promise.resolve(),
      shutdown: () => Promise.resolve(),
    };
    this.#tracer = new TracerProvider({
      // As in etcd, the flags override OTEL_RESOURCE_ATTRIBUTES.
      resource: detectResources({ detectors: [envDetector] }).merge(service),
      // Keep every span: `sampledParentOf` has already made the sampling decision.
      sampler: new AlwaysOnSampler(),
      spanProcessors: [collect],
    }).getTracer("holdfast");
  }

  /** Builds `spanCountOf(call)` spans for each call. */
  of(calls: readonly TracedCall[]): ReadableSpan[] {
    for (const call of calls) this.#emit(call);
    return this.#ended.splice(0);
  }

  #emit(call: TracedCall): void {
    const { originMs } = call;
    const name = call.path.slice(1);
    const attributes = {
      "rpc.system.name": "grpc",
      "rpc.method": name,
      "rpc.response.status_code": CODE_NAMES.get(call.code),
    };
    const parent = contextOf(call.parent);
    const startTime = millisToHrTime(originMs + call.startMs);
    const span = this.#tracer.startSpan(
      name,
      { kind: SpanKind.SERVER, startTime, attributes },
      parent,
    );
    if (SERVER_ERRORS.has(call.code)) span.setStatus({ code: SpanStatusCode.ERROR });
    const context = trace.setSpan(parent, span);
    for (const stage of call.stages) this.#emitStage(stage, originMs, context);
    span.end(millisToHrTime(originMs + call.endMs));
  }

  #emitStage(stage: Stage, originMs: number, parent: Context): void {
    const { name, startMs, endMs, attributes = {}, child } = stage;
    const options = { startTime: millisToHrTime(originMs + startMs), attributes };
    const span = this.#tracer.startSpan(name, options, parent);
    if (child !== undefined) this.#emitStage(child, originMs, trace.setSpan(parent, span));
    span.end(millisToHrTime(originMs + endMs));
  }
}

function contextOf({ span, state }: SampledParent): Context {
  if (span === undefined) return ROOT_CONTEXT;
  return trace.setSpanContext(ROOT_CONTEXT, {
    ...span,
    isRemote: true,
    ...(state !== undefined && { traceState: new TraceState(state) }),
  });
}
