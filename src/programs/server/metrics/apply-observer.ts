/**
 * Measures how long it takes to apply log entries and to compact the store. It exports etcd's
 * metrics for both, and logs a warning when an entry is slow to apply.
 */
import { exponentialBounds, Histogram, LogBudget } from "#base";
import type { Clock, Logger } from "#io";
import { counter, gauge, type MetricSource } from "#prometheus";

const APPLY_BOUNDS = exponentialBounds(0.0001, 2, 20);

export class ApplyObserver {
  readonly #byKind = new Map<string, { readonly true: Histogram; readonly false: Histogram }>();
  readonly #compactionMs = new Histogram(exponentialBounds(100, 2, 14));
  readonly #warnings = new LogBudget();
  readonly #slowMs: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #slowCount = 0;
  #compactedAtSeconds = 0;

  constructor(slowMs: number, clock: Clock, logger: Logger) {
    this.#slowMs = slowMs;
    this.#clock = clock;
    this.#logger = logger;
  }

  applied(kind: string, isSuccess: boolean, startMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    let histograms = this.#byKind.get(kind);
    if (histograms === undefined) {
      histograms = { true: new Histogram(APPLY_BOUNDS), false: new Histogram(APPLY_BOUNDS) };
      this.#byKind.set(kind, histograms);
    }
    (isSuccess ? histograms.true : histograms.false).observe((nowMs - startMs) / 1000);
    if (nowMs - startMs <= this.#slowMs) return;
    this.#slowCount += 1;
    if (!this.#warnings.take(nowMs)) return;
    this.#logger.warn("apply request took too long", {
      took: `${(nowMs - startMs).toFixed(3)}ms`,
      "expected-duration": `${this.#slowMs}ms`,
      request: kind,
    });
  }

  compacted(startMs: number): void {
    this.#compactionMs.observe(this.#clock.monotonicMs() - startMs);
    this.#compactedAtSeconds = Math.floor(this.#clock.wallMs() / 1000);
  }

  metrics(): MetricSource[] {
    return [
      {
        name: "etcd_server_apply_duration_seconds",
        help: "Time to apply a committed request, by operation and success.",
        type: "histogram",
        histograms: () =>
          [...this.#byKind].flatMap(([kind, histograms]) => {
            const op = kind.replace(/^./, (first) => first.toUpperCase());
            return Object.entries(histograms).map(([success, histogram]) => ({
              labels: { op, success, version: "v3" },
              histogram,
            }));
          }),
      },
      gauge(
        "etcd_debugging_mvcc_db_compaction_last",
        "Unix time at which the last compaction finished; 0 before the first.",
        () => this.#compactedAtSeconds,
      ),
      counter(
        "etcd_server_slow_apply_total",
        "Applies that took longer than --warning-apply-duration.",
        () => this.#slowCount,
      ),
      {
        name: "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        help: "Time from a compaction until its revisions are deleted.",
        type: "histogram",
        histograms: () => [{ histogram: this.#compactionMs }],
      },
    ];
  }
}
