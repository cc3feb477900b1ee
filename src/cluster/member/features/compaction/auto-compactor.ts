/**
 * Automatic compaction (CP-08). "revision" mode keeps the newest N revisions and checks every 5
 * minutes; "periodic" mode keeps the last period's history. Compactions go through the log.
 */
import type { Clock, Timer, Timers } from "#io";
import type { Retention } from "../../core/common/settings.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const REVISION_CHECK_MS = 5 * MINUTE_MS;
/** How many times per retention period the current revision is recorded. */
const SAMPLES_PER_PERIOD = 10;
const SAMPLE_MS_MAX = 6 * MINUTE_MS;

export interface AutoCompactorOptions {
  readonly retention: Retention;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly currentRevision: () => number;
  /** The store's actual compact revision. A requested compaction may have been refused. */
  readonly compactRevision: () => number;
  readonly compact: (revision: number) => void;
}

export class AutoCompactor {
  readonly #options: AutoCompactorOptions;
  readonly #timer: Timer | undefined;
  /** The store's revision at regular times over the last retention period, oldest first. */
  #samples: { atMs: number; revision: number }[] = [];
  #compactedAtMs: number | undefined;

  constructor(options: AutoCompactorOptions) {
    this.#options = options;
    const { retention, timers } = options;
    if (retention.mode === "revision") {
      this.#timer = timers.every(REVISION_CHECK_MS, () => this.#byRevision(retention.revisions));
    } else if (retention.mode === "periodic") {
      const sampleMs = Math.min(retention.periodMs / SAMPLES_PER_PERIOD, SAMPLE_MS_MAX);
      this.#timer = timers.every(sampleMs, () => this.#byPeriod(retention.periodMs));
    }
  }

  close(): void {
    this.#timer?.cancel();
  }

  #byRevision(revisions: number): void {
    this.#compact(this.#options.currentRevision() - revisions);
  }

  /** The first compaction comes after one full period, the next ones every min(period, 1 h). */
  #byPeriod(periodMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#samples.push({ atMs: nowMs, revision: this.#options.currentRevision() });
    let oldest: { atMs: number; revision: number } | undefined;
    while (this.#samples.length > 0 && (this.#samples[0]?.atMs ?? 0) <= nowMs - periodMs) {
      oldest = this.#samples.shift();
    }
    if (oldest === undefined) return;
    const isDue =
      this.#compactedAtMs === undefined ||
      nowMs - this.#compactedAtMs >= Math.min(periodMs, HOUR_MS);
    if (!isDue) return;
    this.#compactedAtMs = nowMs;
    this.#compact(oldest.revision);
  }

  #compact(revision: number): void {
    const { compactRevision, compact } = this.#options;
    if (revision > Math.max(0, compactRevision())) compact(revision);
  }
}
