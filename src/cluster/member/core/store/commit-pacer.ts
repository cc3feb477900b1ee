/**
 * Commits applied changes from the overlay to the store, one commit at a time: at each interval, or
 * as soon as enough operations are pending. Reports the durable index, so the log can be released.
 */
import {
  type AppliedPoint,
  type Backend,
  COMMIT_INTERVAL,
  type CommitInterval,
  shouldCommit,
} from "#backend";
import { type Clock, SyncTimer, type Timer, type Timers } from "#io";
import { toError } from "#base";

/**
 * How soon a sole voter commits. A lost sector at the end of the WAL looks like a torn write, and
 * without peers only the store can show that it held an acknowledged write.
 */
export const SOLE_VOTER_COMMIT_MS = 100;

export interface CommitPacerOptions {
  readonly backend: Backend;
  /** When to commit. A field that is 0 takes the backend's default. */
  readonly interval: CommitInterval;
  /** If so, the default interval is SOLE_VOTER_COMMIT_MS. */
  readonly isSoleVoter: () => boolean;
  readonly timers: Timers;
  readonly clock: Clock;
  /** Changes up to `point` are on stable storage. */
  readonly onDurable: (point: AppliedPoint) => void;
  /**
   * Called when a commit fails. The store is then unusable, so the member must replace it or stop.
   */
  readonly onFatal: (error: Error) => void;
}

export class CommitPacer {
  /**
   * Times commits. The threshold for a slow commit, 128 ms, is the last histogram bucket bound
   * below the threshold of etcd's alert, 0.25 s.
   */
  readonly #commits = new SyncTimer(128);
  readonly #backend: Backend;
  readonly #interval: CommitInterval;
  readonly #clock: Clock;
  readonly #onDurable: (point: AppliedPoint) => void;
  readonly #onFatal: (error: Error) => void;
  readonly #timer: Timer;
  readonly #timers: Timers;
  readonly #commitsSoon: () => boolean;
  /** Armed only while there are changes, so that an idle member does not wake up. */
  #soon: Timer | undefined;
  #running: Promise<void> | undefined;
  #isClosed = false;
  /** Commit durations, exported as etcd_disk_backend_commit_duration_seconds. */
  readonly commitSeconds = this.#commits.diskSeconds;

  constructor(options: CommitPacerOptions) {
    this.#backend = options.backend;
    this.#interval = {
      intervalMs: options.interval.intervalMs || COMMIT_INTERVAL.intervalMs,
      operations: options.interval.operations || COMMIT_INTERVAL.operations,
    };
    this.#timers = options.timers;
    this.#commitsSoon = options.interval.intervalMs === 0 ? options.isSoleVoter : () => false;
    this.#clock = options.clock;
    this.#onDurable = options.onDurable;
    this.#onFatal = options.onFatal;
    this.#timer = options.timers.every(this.#interval.intervalMs, () => this.#commitIfIdle());
  }

  /** Called after entries were applied. */
  applied(): void {
    if (shouldCommit(this.#backend, 0, this.#interval)) this.#commitIfIdle();
    if (this.#soon === undefined && this.#commitsSoon()) this.#commitSoon();
  }

  #commitSoon(): void {
    if (this.#isClosed) return;
    this.#soon = this.#timers.after(SOLE_VOTER_COMMIT_MS, () => {
      this.#soon = undefined;
      if (this.#running === undefined) this.#commitIfIdle();
      else this.#commitSoon();
    });
  }

  /** Resolves when everything applied before the call is durable. Commits nothing after `stop`. */
  async flush(): Promise<void> {
    do await this.#running;
    while (this.#running !== undefined);
    if (!this.#isClosed && this.#hasWork()) await this.#commit();
  }

  /** Commits what is pending. Afterwards no commit is running and none will start. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.#soon?.cancel();
    await this.flush();
    this.#isClosed = true;
  }

  /** Waits for the running commit, and starts no more. Pending changes are not committed. */
  async stop(): Promise<void> {
    this.#timer.cancel();
    this.#soon?.cancel();
    this.#isClosed = true;
    await this.#running;
  }

  #hasWork(): boolean {
    const { applied, durable, pendingOperations } = this.#backend;
    return pendingOperations > 0 || applied.index !== durable.index;
  }

  #commitIfIdle(): void {
    if (this.#isClosed || this.#running !== undefined || !this.#hasWork()) return;
    void this.#commit();
  }

  /** Commits the backend. Never rejects: a failure goes to `onFatal`. */
  #commit(): Promise<void> {
    const startMs = this.#commits.start(this.#clock);
    const run = this.#backend.commit().then(
      () => {
        this.#running = undefined;
        this.#commits.end(this.#clock, startMs);
        this.#onDurable(this.#backend.durable);
      },
      (error: unknown) => {
        this.#running = undefined;
        this.#isClosed = true;
        this.#onFatal(toError(error));
      },
    );
    this.#running = run;
    return run;
  }
}
