/**
 * Batches finished spans for the collector. It adds to OpenTelemetry's batch processor what a
 * member needs: whole calls are dropped before their spans are built, and losses are logged.
 */
import { errorText } from "#base";
import type { Clock, Logger } from "#io";
import { BatchSpanProcessor, type SpanExporter } from "@opentelemetry/sdk-trace";

/** Spans that wait for the collector. Beyond this, the spans of further calls are dropped. */
export const QUEUED_SPANS_MAX = 4_096;
/** A batch is encoded on the main thread, in one step. */
const BATCH_SPANS = 256;
/** How long a span waits for a batch to fill, as in etcd. */
const BATCH_DELAY_MS = 5_000;
const WARNING_PERIOD_MS = 60_000;

export class SpanQueue {
  /** Every span that `reserve` admitted must end, and so reach this processor. */
  readonly processor: BatchSpanProcessor;
  /** Spans that were dropped since the start. */
  lost = 0;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #queued = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(exporter: SpanExporter, clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    const send: SpanExporter["export"] = (spans, done) => {
      this.#queued -= spans.length;
      exporter.export(spans, (result) => {
        if (result.error !== undefined) this.#lose(spans.length, errorText(result.error));
        done(result);
      });
    };
    this.processor = new BatchSpanProcessor({
      exporter: { export: send, shutdown: () => exporter.shutdown() },
      maxQueueSize: QUEUED_SPANS_MAX,
      maxExportBatchSize: BATCH_SPANS,
      scheduledDelayMillis: BATCH_DELAY_MS,
    });
  }

  /** Whether `count` more spans fit. If not, they count as lost. */
  reserve(count: number): boolean {
    const fits = this.#queued + count <= QUEUED_SPANS_MAX;
    if (fits) this.#queued += count;
    else this.#lose(count, "the collector takes spans more slowly than they are made");
    return fits;
  }

  #lose(count: number, error: string): void {
    this.lost += count;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#warnedAtMs < WARNING_PERIOD_MS) return;
    this.#warnedAtMs = nowMs;
    this.#logger.warn(
      "dropped trace spans; check the collector at --distributed-tracing-address, or sample less",
      { error, "dropped-total": this.lost },
    );
  }
}
