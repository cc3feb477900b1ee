/**
 * Queues traced calls and passes them in batches to the thread that exports their spans. It also
 * counts the spans that are dropped.
 */
import type { Clock, Logger, Timer, Timers } from "#io";
import { type RecordedCall, spanCountOf } from "./call-recorder.ts";
import type { SampledParent } from "./sampling.ts";

/** The most spans that may be queued for the collector. Spans of further calls are dropped. */
export const QUEUED_SPANS_MAX = 4_096;
/**
 * The number of spans in a batch for the exporter thread. A batch is copied to that thread in one
 * step. A call's spans are never split, so a batch can be slightly larger.
 */
const BATCH_SPANS = 256;
/** How long a span waits for a batch to fill, as in etcd. */
const BATCH_DELAY_MS = 5_000;
const WARNING_PERIOD_MS = 60_000;
const TOO_SLOW = "the collector takes spans more slowly than they are made";
/**
 * If the offset between the wall clock and the monotonic clock changes by this much, the wall clock
 * was adjusted. A smaller change may be rounding, since its resolution is 1 ms.
 */
const CLOCK_STEP_MS_MIN = 2;

export interface TracedCall extends RecordedCall {
  /** The path of the gRPC method. */
  readonly path: string;
  readonly parent: SampledParent;
  /** The wall time at which the monotonic clock read 0. */
  readonly originMs: number;
}

export interface CallQueueOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Sends a batch. Resolves to an error message, or to undefined on success. Never rejects. */
  readonly send: (calls: readonly TracedCall[]) => Promise<string | undefined>;
}

export class CallQueue {
  /** Spans that were dropped since the start. */
  lost = 0;
  readonly #options: CallQueueOptions;
  readonly #calls: TracedCall[] = [];
  #spans = 0;
  #originMs = performance.timeOrigin;
  #delay: Timer | undefined;
  #sending: Promise<void> | undefined;
  #lastError: string | undefined;
  #overflowedAtMs = Number.NEGATIVE_INFINITY;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: CallQueueOptions) {
    this.#options = options;
  }

  /** Why spans are being lost: the last batch's error, or a queue overflow in the past minute. */
  get problem(): string | undefined {
    const isRecent = this.#options.clock.monotonicMs() - this.#overflowedAtMs < WARNING_PERIOD_MS;
    return this.#lastError ?? (isRecent ? TOO_SLOW : undefined);
  }

  add(path: string, parent: SampledParent, call: RecordedCall): void {
    const { clock } = this.#options;
    const count = spanCountOf(call);
    if (this.#spans + count > QUEUED_SPANS_MAX) {
      this.#overflowedAtMs = clock.monotonicMs();
      return this.#lose(count, TOO_SLOW);
    }
    const originMs = clock.wallMs() - clock.monotonicMs();
    if (Math.abs(originMs - this.#originMs) >= CLOCK_STEP_MS_MIN) this.#originMs = originMs;
    this.#calls.push({ ...call, path, parent, originMs: this.#originMs });
    this.#spans += count;
    this.#schedule();
  }

  /** Sends all that is queued. Rejects at the first batch that is lost. */
  async flush(): Promise<void> {
    while (this.#sending !== undefined || this.#calls.length > 0) {
      await (this.#sending ?? this.#sendBatch());
      if (this.#lastError !== undefined) throw new Error(this.#lastError);
    }
  }

  /** Forgets what is queued. */
  clear(): void {
    this.#delay?.cancel();
    this.#delay = undefined;
    this.#calls.length = 0;
    this.#spans = 0;
  }

  #schedule(): void {
    if (this.#sending !== undefined || this.#spans === 0) return;
    if (this.#spans >= BATCH_SPANS) void this.#sendBatch();
    else this.#delay ??= this.#options.timers.after(BATCH_DELAY_MS, () => void this.#sendBatch());
  }

  #sendBatch(): Promise<void> {
    this.#delay?.cancel();
    this.#delay = undefined;
    let [calls, spans] = [0, 0];
    for (; calls < this.#calls.length && spans < BATCH_SPANS; calls += 1) {
      spans += spanCountOf(this.#calls[calls] as TracedCall);
    }
    this.#spans -= spans;
    this.#sending = this.#options.send(this.#calls.splice(0, calls)).then((error) => {
      this.#sending = undefined;
      this.#lastError = error;
      if (error !== undefined) this.#lose(spans, error);
      this.#schedule();
    });
    return this.#sending;
  }

  #lose(count: number, error: string): void {
    this.lost += count;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#warnedAtMs < WARNING_PERIOD_MS) return;
    this.#warnedAtMs = nowMs;
    this.#options.logger.warn(
      "dropped trace spans; check the collector at --distributed-tracing-address, or sample less",
      { error, "dropped-total": this.lost },
    );
  }
}
