/**
 * Deletes compacted revisions in small steps with pauses between them, so that writes are not
 * blocked (CP-04). Resumes an interrupted compaction after a restart.
 */
import { type Backend, PAGE_BYTES } from "#backend";
import { exponentialBounds, Histogram, toError } from "#base";
import type { Store } from "#mvcc";
import type { Clock, Timer } from "#io";
import type { MaintenancePacer, PacedTask } from "#scheduler";

/**
 * Limit on the records deleted per commit, as a fraction of the store's page count. It bounds file
 * growth: a commit copies each page that it changes, at worst one per record, and the old pages are
 * reusable only two commits later. The file thus grows by at most three times this fraction.
 */
const PAGES_SHARE = 1 / 40;
const COMMIT_RECORDS = { min: 1_000, max: 10_000 };
/**
 * Compaction shares a rate limiter with other maintenance, which counts in bytes. Each compaction
 * step is charged this many bytes, so the lowest rate allows 64 steps a second.
 */
const STEP_BYTES = 256 * 1024;
/**
 * The pause after a compaction step that made no progress because reads were still using the old
 * revisions. READERS_STEPS_MAX in mvcc/ limits the number of such steps.
 */
const WAIT_MS = 10;

export interface CompactionWorkerOptions {
  readonly store: Pick<Store, "compactStep" | "isCompacting" | "prefetchCompactStep" | "stats">;
  readonly backend: Pick<Backend, "pendingOperations" | "sizeBytes">;
  /** Commits the backend. Never rejects. */
  readonly flush: () => Promise<void>;
  readonly clock: Clock;
  readonly pacer: MaintenancePacer;
  readonly stepRecords: number;
  /** The shortest pause between two steps. */
  readonly restMs: number;
  /** Called when a compaction step fails, for instance on a record with a bad checksum. */
  readonly onFatal: (error: Error) => void;
  /** A compaction has deleted all its obsolete revisions. */
  readonly onFinished: () => void;
}

export class CompactionWorker {
  /** How long compaction steps blocked the event loop, with etcd's histogram buckets. */
  readonly indexPauseMs = new Histogram(exponentialBounds(0.5, 2, 14));
  readonly deletePauseMs = new Histogram(exponentialBounds(1, 2, 13));
  readonly #options: CompactionWorkerOptions;
  /** Set while a compaction runs. */
  #task: PacedTask | undefined;
  /**
   * Whether a compaction arrived before the previous compaction had finished. If so, the rate limit
   * is ignored.
   */
  #isBehind = false;
  #timer: Timer | undefined;
  #waiters: (() => void)[] = [];
  /** How many finished compactions wait for the commit of their last deletes. */
  #uncommitted = 0;
  #isClosed = false;

  constructor(options: CompactionWorkerOptions) {
    this.#options = options;
    this.wake();
  }

  /** Whether a compaction may still free space that the store's size counts as in use. */
  get isFreeingSpace(): boolean {
    return this.#options.store.isCompacting || this.#uncommitted > 0;
  }

  /** Called after a compaction was applied. */
  wake(): void {
    if (this.#task !== undefined) this.#isBehind = true;
    else this.#continue({ blockedMs: 0, hasWaited: false });
  }

  #continue({ blockedMs, hasWaited }: { blockedMs: number; hasWaited: boolean }): void {
    if (this.#isClosed) return;
    const { store, pacer, restMs } = this.#options;
    if (!store.isCompacting) return this.#finish();
    this.#task ??= pacer.begin();
    const bytes = this.#isBehind || hasWaited ? 0 : STEP_BYTES;
    const pauseMsMin = Math.max(restMs, hasWaited ? WAIT_MS : 0);
    this.#timer = this.#task.after({ bytes, blockedMs, pauseMsMin }, () => this.#prefetch());
  }

  #prefetch(): void {
    this.#timer = undefined;
    const wait = this.#options.store.prefetchCompactStep(this.#options.stepRecords);
    if (wait === undefined) this.#step();
    else void wait.then(() => this.#step());
  }

  /** Resolves when nothing is left to delete, or when the worker is closed. */
  finished(): Promise<void> {
    if (!this.#options.store.isCompacting || this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#finish();
  }

  #step(): void {
    if (this.#isClosed) return;
    const { store, clock, stepRecords } = this.#options;
    const before = store.stats;
    const startMs = clock.monotonicMs();
    try {
      store.compactStep(stepRecords);
    } catch (error) {
      this.close();
      this.#options.onFatal(toError(error));
      return;
    }
    const pauseMs = clock.monotonicMs() - startMs;
    const { indexSteps, droppedRecords, waitSteps } = store.stats;
    if (indexSteps > before.indexSteps) this.indexPauseMs.observe(pauseMs);
    if (droppedRecords > before.droppedRecords) this.deletePauseMs.observe(pauseMs);
    if (!store.isCompacting) {
      this.#options.onFinished();
      this.#uncommitted += 1;
      void this.#options.flush().then(() => (this.#uncommitted -= 1));
    }
    const step = { blockedMs: pauseMs, hasWaited: waitSteps > before.waitSteps };
    if (!store.isCompacting || !this.#isCommitDue()) return this.#continue(step);
    // The next step waits for the commit, so that deletes never pile up behind a slow disk.
    void this.#options.flush().then(() => this.#continue(step));
  }

  #isCommitDue(): boolean {
    const { backend } = this.#options;
    const { min, max } = COMMIT_RECORDS;
    if (backend.pendingOperations < min) return false;
    const pages = backend.sizeBytes().total / PAGE_BYTES;
    return backend.pendingOperations >= Math.min(max, pages * PAGES_SHARE);
  }

  #finish(): void {
    this.#task = undefined;
    this.#isBehind = false;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resolve of waiters) resolve();
  }
}
