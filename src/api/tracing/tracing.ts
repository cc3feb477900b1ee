/**
 * Traces a member's gRPC calls, and sends the spans over OTLP. It registers nothing globally, so a
 * program that embeds a member keeps its own OpenTelemetry setup.
 */
import { errorText } from "#base";
import type { Method, MethodTable, ServerStream } from "#grpc";
import type { Clock, Logger, Timers } from "#io";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import { AlwaysOnSampler, type SpanExporter, TracerProvider } from "@opentelemetry/sdk-trace";
import { CallRecorder } from "./call-recorder.ts";
import { CallSpans, spanCountOf } from "./call-spans.ts";
import { openExporter, type ReadFile } from "./exporter.ts";
import { LogTimeline } from "./log-timeline.ts";
import { sampledParentOf } from "./sampling.ts";
import { SpanQueue } from "./span-queue.ts";

/** A stopping member waits this long for the collector to take the last spans. */
const FLUSH_MS_MAX = 1_000;

export interface TracingSettings {
  /** The collector: `host:port`, or `unix://` and an absolute path. */
  readonly address: string;
  readonly serviceName: string;
  /** Empty for none. */
  readonly instanceId: string;
  readonly samplesPerMillion: number;
}

export interface TracingEnvironment {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Reads the TLS files, once. */
  readonly readFile: ReadFile;
}

export class Tracing {
  /** Give it to the member's `observeLog`. */
  readonly timeline: LogTimeline;
  readonly #environment: TracingEnvironment;
  readonly #samplesPerMillion: number;
  readonly #exporter: SpanExporter;
  readonly #queue: SpanQueue;
  readonly #spans: CallSpans;

  /** Connects to the collector only when there are spans to send. Throws ExporterSettingError. */
  constructor(settings: TracingSettings, environment: TracingEnvironment) {
    const { address, serviceName, instanceId, samplesPerMillion } = settings;
    const { clock, logger } = environment;
    this.#environment = environment;
    this.#samplesPerMillion = samplesPerMillion;
    this.timeline = new LogTimeline(clock);
    this.#exporter = openExporter(address, environment.readFile);
    this.#queue = new SpanQueue(this.#exporter, clock, logger);
    const service = resourceFromAttributes({
      "service.name": serviceName,
      ...(instanceId !== "" && { "service.instance.id": instanceId }),
    });
    const provider = new TracerProvider({
      // As in etcd, the flags override OTEL_RESOURCE_ATTRIBUTES.
      resource: detectResources({ detectors: [envDetector] }).merge(service),
      // Only calls that `sampledParentOf` has chosen get this far.
      sampler: new AlwaysOnSampler(),
      spanProcessors: [this.#queue.processor],
    });
    this.#spans = new CallSpans(provider.getTracer("holdfast"), clock);
  }

  get droppedSpans(): number {
    return this.#queue.lost;
  }

  /** The same methods, which now give each sampled call a `trace`. */
  traced(methods: MethodTable): MethodTable {
    const traced = (method: Method): Method => ({
      ...method,
      handle: (call: ServerStream, request?: Buffer) => {
        this.#sample(call, method.kind !== "stream");
        method.handle(call, request as Buffer);
      },
    });
    return new Map(Array.from(methods, ([path, method]) => [path, traced(method)]));
  }

  #sample(call: ServerStream, hasStages: boolean): void {
    const parent = sampledParentOf(call, this.#samplesPerMillion);
    if (parent === undefined) return;
    const { clock } = this.#environment;
    call.trace = new CallRecorder({
      clock,
      timeline: this.timeline,
      startMs: call.startMs ?? clock.monotonicMs(),
      hasStages,
      onEnded: (recorded) => {
        if (this.#queue.reserve(spanCountOf(recorded)))
          this.#spans.emit(call.path, parent, recorded);
      },
    });
  }

  /** Sends the queued spans, for at most `FLUSH_MS_MAX`. Call it after the last call has ended. */
  async close(): Promise<void> {
    const { timers, logger } = this.#environment;
    const outcome = Promise.withResolvers<void>();
    const tooSlow = (): void => outcome.reject(new Error(`no response in ${FLUSH_MS_MAX} ms`));
    const timer = timers.after(FLUSH_MS_MAX, tooSlow);
    this.#flush().then(outcome.resolve, outcome.reject);
    try {
      await outcome.promise;
    } catch (error) {
      logger.warn("the collector did not take the last trace spans", { error: errorText(error) });
    }
    timer.cancel();
  }

  async #flush(): Promise<void> {
    try {
      await this.#queue.processor.shutdown();
    } finally {
      // The processor does not shut its exporter down after a failed flush.
      await this.#exporter.shutdown();
    }
  }
}
