/**
 * Traces a member's gRPC calls. The main thread only notes their times. A supervised thread
 * (exporter-thread.ts) builds the spans and sends them over OTLP. Nothing is registered globally,
 * so a program that embeds a member keeps its own OpenTelemetry setup.
 */
import { errorText } from "#base";
import type { Method, ServerStream } from "#grpc";
import type { Clock, Logger, Timers } from "#io";
import { SupervisedThread, type ThreadMonitor } from "#thread";
import { CallQueue, type TracedCall } from "./call-queue.ts";
import { CallRecorder } from "./call-recorder.ts";
import type { ExporterMethods, ExporterNotice, ExporterThreadData } from "./exporter-thread.ts";
import { LogTimes } from "./log-times.ts";
import { sampledParentOf } from "./sampling.ts";

const HEAP_MB = 128;
/** A stopping member waits this long for the collector to take the last spans. */
const FLUSH_MS_MAX = 1_000;

export interface TracingSettings {
  /** The collector: `host:port`, or `unix://` and an absolute path. */
  readonly address: string;
  readonly serviceName: string;
  /** The service instance ID, or "" to omit it. */
  readonly instanceId: string;
  readonly samplesPerMillion: number;
}

export interface TracingEnvironment {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly threads: ThreadMonitor;
  /** Whether to connect to the collector directly, ignoring the proxy environment variables. */
  readonly isDirect: boolean;
}

export class Tracing {
  /** Pass this to the member's `observeLog`, which fills it in. */
  readonly logTimes: LogTimes;
  readonly #environment: TracingEnvironment;
  readonly #samplesPerMillion: number;
  readonly #queue: CallQueue;
  readonly #thread: SupervisedThread<ExporterMethods, ExporterNotice>;
  #settingError: string | undefined;

  /** Starts the exporter thread, which connects to the collector only when it has spans to send. */
  constructor(settings: TracingSettings, environment: TracingEnvironment) {
    const { clock, timers, logger, threads, isDirect } = environment;
    this.#environment = environment;
    this.#samplesPerMillion = settings.samplesPerMillion;
    this.logTimes = new LogTimes(clock);
    this.#queue = new CallQueue({ clock, timers, logger, send: (calls) => this.#send(calls) });
    const fields = { address: settings.address, "sampling-rate": settings.samplesPerMillion };
    this.#thread = new SupervisedThread({
      feature: "trace exporter",
      entry: ["exporter-thread", import.meta.url],
      workerData: (): ExporterThreadData => ({ ...settings, isDirect }),
      heapMb: HEAP_MB,
      monitor: threads,
      onNotice: (notice) => {
        if (notice === "ready") logger.info("distributed tracing is enabled", fields);
        else this.#giveUp(notice.settingError);
      },
    });
    // Start now, so that an invalid environment variable is reported at startup.
    this.#thread.start();
  }

  get droppedSpans(): number {
    return this.#queue.lost;
  }

  /** Why spans do not reach the collector at present. */
  get problem(): string | undefined {
    return this.#settingError ?? this.#queue.problem;
  }

  /** Wraps `methods` so that each sampled call gets a `trace`. */
  traced<M extends Method>(methods: ReadonlyMap<string, M>): ReadonlyMap<string, M> {
    const traced = (method: M): M => ({
      ...method,
      handle: (call: ServerStream, request?: Buffer) => {
        this.#sample(call, method.kind !== "stream");
        method.handle(call, request as Buffer);
      },
    });
    return new Map(Array.from(methods, ([path, method]) => [path, traced(method)]));
  }

  #sample(call: ServerStream, hasStages: boolean): void {
    if (this.#settingError !== undefined) return;
    const parent = sampledParentOf(call, this.#samplesPerMillion);
    if (parent === undefined) return;
    const { clock } = this.#environment;
    call.trace = new CallRecorder({
      clock,
      logTimes: this.logTimes,
      startMs: call.startMs ?? clock.monotonicMs(),
      hasStages,
      onEnded: (recorded) => this.#queue.add(call.path, parent, recorded),
    });
  }

  #send(calls: readonly TracedCall[]): Promise<string | undefined> {
    return this.#thread
      .call("send", calls)
      .catch((error) => this.#settingError ?? errorText(error));
  }

  /** Turns tracing off. As in etcd, an invalid environment variable does not stop the member. */
  #giveUp(error: string): void {
    this.#environment.logger.warn("no traces are sent; correct the variable and restart", {
      error,
    });
    this.#settingError = error;
    this.#queue.clear();
    void this.#thread.close();
  }

  /** Sends the queued spans, for at most `FLUSH_MS_MAX`. Call it after the last call has ended. */
  async close(): Promise<void> {
    const { timers, logger } = this.#environment;
    const outcome = Promise.withResolvers<void>();
    const tooSlow = (): void => outcome.reject(new Error(`no response in ${FLUSH_MS_MAX} ms`));
    const timer = timers.after(FLUSH_MS_MAX, tooSlow);
    this.#queue.flush().then(outcome.resolve, outcome.reject);
    try {
      await outcome.promise;
    } catch (error) {
      logger.warn("the collector did not take the last trace spans", { error: errorText(error) });
    }
    timer.cancel();
    this.#queue.clear();
    // Do not wait: the thread may be in a name lookup, which nothing can interrupt.
    void this.#thread.close();
  }
}
