/**
 * Paces backups, repair transfers, the scrubber and compaction by their effect on clients.
 *
 * There is no limit until WAL syncs take clearly longer than without maintenance, or the event loop
 * runs late. Then the rate is halved, and it grows again in small steps, as TCP's window does. The
 * pacer acts only when a task reports a step, so it needs no timer of its own.
 *
 * See docs/internals/runtime.md#scheduling.
 */
import type { Clock, Timer, Timers } from "#io";

const MIB = 1024 * 1024;
/** Every task gets at least this many bytes per second, so that it eventually finishes. */
const RATE_MIN = 16 * MIB;
/** Above this rate the limit is lifted. */
const RATE_MAX = 1024 * MIB;
/** The rate grows by this much after each window in which clients were not affected. */
const RATE_STEP = 4 * MIB;
const WINDOW_MS = 100;
/** The rate limit is lifted after this long without maintenance work or without client activity. */
const IDLE_MS = 2_000;
/**
 * Clients are affected if the mean WAL sync time exceeds its baseline by this factor and margin.
 */
const SYNC_FACTOR = 1.5;
const SYNC_MARGIN_MS = 0.25;
/** Clients are also affected if the event loop's average delay exceeds this. */
const LOOP_DELAY_MS_MAX = 5;
/** The weight of one window in `#quietSyncMs`, the moving average that is the sync baseline. */
const QUIET_WEIGHT = 1 / 16;
/** A task that ran slower than the rate limit may make up at most this much time in a burst. */
const LATE_MS_MAX = 20;

export interface ClientActivity {
  /** The mean duration of recent WAL syncs. Undefined before the first sync. */
  readonly recentSyncMs: number | undefined;
  /** `syncs`, `syncMs` and `reads` are totals since the member started. */
  readonly syncs: number;
  readonly syncMs: number;
  readonly reads: number;
}

export interface PacerMetrics {
  /** The current rate limit for maintenance tasks; Infinity if there is none. */
  readonly bytesPerSecond: number;
  readonly slowdowns: number;
  readonly pausedMs: number;
}

export interface MaintenanceStep {
  /** The bytes processed, or an equivalent for other work. */
  readonly bytes: number;
  /**
   * How long the step blocked the main thread. If clients are active, the task then pauses for at
   * least the same time.
   */
  readonly blockedMs?: number;
  readonly pauseMsMin?: number;
}

/** One run of a maintenance task. After each step, it must call `after` or await `rest`. */
export interface PacedTask {
  /** Calls `next` when the next step is due, and never in this iteration of the event loop. */
  after(step: MaintenanceStep, next: () => void): Timer;
  rest(step: MaintenanceStep): Promise<void>;
}

const NO_ACTIVITY: ClientActivity = { recentSyncMs: undefined, syncs: 0, syncMs: 0, reads: 0 };

export class MaintenancePacer {
  readonly #clock: Clock;
  readonly #timers: Timers;
  #activity = (): ClientActivity => NO_ACTIVITY;
  #rate = Infinity;
  /** The baseline: the mean WAL sync time without maintenance. Undefined before the first sync. */
  #quietSyncMs: number | undefined;
  #window = { startMs: -Infinity, before: NO_ACTIVITY, bytes: 0, wakeUps: 0, lateMs: 0 };
  #lastStepMs = -Infinity;
  #lastClientMs = -Infinity;
  #slowdowns = 0;
  #pausedMs = 0;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /**
   * Sets the source of client activity. It is not a constructor argument, because the store needs
   * the pacer before the member that serves clients exists.
   */
  observe(activity: () => ClientActivity): void {
    this.#activity = activity;
  }

  get metrics(): PacerMetrics {
    const isIdle = this.#clock.monotonicMs() - this.#lastStepMs > IDLE_MS;
    const bytesPerSecond = isIdle ? Infinity : this.#rate;
    return { bytesPerSecond, slowdowns: this.#slowdowns, pausedMs: this.#pausedMs };
  }

  /** Starts pacing a task. Each task gets the full rate limit, and is delayed if it exceeds it. */
  begin(): PacedTask {
    let dueMs = this.#clock.monotonicMs();
    const after = (
      { bytes, blockedMs = 0, pauseMsMin = 0 }: MaintenanceStep,
      next: () => void,
    ): Timer => {
      const nowMs = this.#clock.monotonicMs();
      this.#count(bytes, nowMs);
      dueMs = Math.max(dueMs + (1_000 * bytes) / this.#rate, nowMs - LATE_MS_MAX);
      const hasClients = nowMs - this.#lastClientMs <= IDLE_MS;
      const pauseMs = Math.max(dueMs - nowMs, hasClients ? blockedMs : 0, pauseMsMin);
      return this.#wait(pauseMs < 1 ? 0 : pauseMs, nowMs, next);
    };
    return { after, rest: (step) => new Promise((resolve) => void after(step, resolve)) };
  }

  /** Calls `next` after the pause, and records how late it ran as a sample of event-loop delay. */
  #wait(pauseMs: number, nowMs: number, next: () => void): Timer {
    let isCancelled = false;
    const wake = (): void => {
      if (isCancelled) return;
      this.#window.wakeUps += 1;
      this.#window.lateMs += this.#clock.monotonicMs() - nowMs - pauseMs;
      next();
    };
    this.#pausedMs += pauseMs;
    if (pauseMs > 0) return this.#timers.after(pauseMs, wake);
    this.#timers.soon(wake);
    return { cancel: () => void (isCancelled = true) };
  }

  #count(bytes: number, nowMs: number): void {
    const wasIdle = nowMs - this.#lastStepMs > IDLE_MS;
    this.#lastStepMs = nowMs;
    this.#window.bytes += bytes;
    if (!wasIdle && nowMs - this.#window.startMs < WINDOW_MS) return;
    const { before } = this.#window;
    const now = this.#activity();
    const syncs = now.syncs - before.syncs;
    const syncMs = syncs > 0 ? (now.syncMs - before.syncMs) / syncs : undefined;
    const hadClients = syncs > 0 || now.reads > before.reads;
    if (hadClients) this.#lastClientMs = nowMs;
    // Reset the baseline after an idle period, or if syncs have become faster. A high baseline left
    // by an earlier burst of writes would hide the effect of this task.
    if (wasIdle || (now.recentSyncMs ?? Infinity) < (this.#quietSyncMs ?? Infinity))
      this.#quietSyncMs = now.recentSyncMs;
    if (wasIdle || nowMs - this.#lastClientMs > IDLE_MS) this.#rate = Infinity;
    else this.#adjust(hadClients && this.#areClientsAffected(syncMs), nowMs);
    if (!wasIdle && syncMs !== undefined) this.#learn(syncMs);
    this.#window = { startMs: nowMs, before: now, bytes: 0, wakeUps: 0, lateMs: 0 };
  }

  #areClientsAffected(syncMs: number | undefined): boolean {
    const { wakeUps, lateMs } = this.#window;
    if (lateMs > wakeUps * LOOP_DELAY_MS_MAX) return true;
    if (syncMs === undefined || this.#quietSyncMs === undefined) return false;
    return syncMs > this.#quietSyncMs * SYNC_FACTOR + SYNC_MARGIN_MS;
  }

  #adjust(isAffected: boolean, nowMs: number): void {
    const { bytes, startMs } = this.#window;
    if (isAffected) {
      // Halve the rate that was actually reached if it is below the limit. Halving a much higher
      // limit would not slow the task down.
      const reached = (1_000 * bytes) / (nowMs - startMs);
      this.#rate = Math.max(RATE_MIN, Math.min(this.#rate, reached) / 2);
      this.#slowdowns += 1;
    } else {
      this.#rate = this.#rate >= RATE_MAX ? Infinity : this.#rate + RATE_STEP;
    }
  }

  /**
   * Updates the baseline sync time. The baseline may rise only while maintenance runs at its lowest
   * rate. If syncs are still slow then, the cause is not maintenance but, for example, more client
   * writes.
   */
  #learn(syncMs: number): void {
    const quietMs = this.#quietSyncMs ?? syncMs;
    const isQuiet = syncMs < quietMs || this.#rate === RATE_MIN;
    this.#quietSyncMs = isQuiet ? quietMs + (syncMs - quietMs) * QUIET_WEIGHT : quietMs;
  }
}
