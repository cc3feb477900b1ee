/**
 * Keeps a member under its memory limit. The budgets of its queues and buffers are not enough for
 * that, because they count neither garbage nor the sum over all connections. Nothing here affects
 * what is applied, so members with different limits keep the same state.
 *
 * If measured use is high, the guard reclaims garbage. If that does not help, the member refuses
 * client requests that need more memory, and closes the connections that hold the most.
 *
 * If the replicated state is over its budget, the guard raises NOSPACE, since writes through other
 * members grow the state too. Only the state's size decides this, so that heavy load on one member
 * cannot stop the cluster's writes.
 */
import { MEMORY_WARNED_SHARE } from "#base";
import { Code, EtcdError } from "#errors";
import type { Clock, Logger, ProcessMemory, Timers } from "#io";
import type { MemoryBudgets } from "../../core/common/budgets.ts";

/**
 * The member is short of memory. Retry later, or raise its memory limit. See
 * [Capacity](docs/operating/capacity.md).
 */
const MEMORY_SHORT = new EtcdError(
  "MemoryShort",
  Code.RESOURCE_EXHAUSTED,
  "holdfast: the member is near its memory limit; the request had no effect, retry later",
);

/**
 * Memory is also measured after this many bytes of requests, since a burst could exceed the limit
 * between two ticks.
 */
const MEASURE_BYTES = 1024 * 1024;
/** Garbage is reclaimed again at once if memory use has grown by this share of the limit. */
const REGROWN_SHARE = 1 / 32;
/**
 * Unless memory use has grown by REGROWN_SHARE, the pause between reclaims is this multiple of the
 * last reclaim's duration. The pause also grows as the shortage lasts, up to BACKOFF_MS_MAX.
 */
const PAUSE_FACTOR = 4;
const BACKOFF_MS_MAX = 5_000;
/**
 * Garbage is reclaimed after memory use has been above the `health` warning level for this long.
 */
const WARNED_RECLAIM_MS = 5_000;
const WARNED_RETRY_MS = 30_000;
/**
 * While a compaction runs, a state that is already over its memory budget may grow by this fraction
 * of the budget before NOSPACE is raised.
 */
const GROWN_SHARE = 1 / 16;
const LOG_INTERVAL_MS = 10_000;

/**
 * Tracks the memory use of a member that has a memory limit, and refuses work when memory is short.
 */
export interface MemberMemory {
  readonly budgets: MemoryBudgets;
  /** The process's memory use at the last measurement. */
  readonly usedBytes: number;
  /** Counts of the requests refused, and the garbage collections forced, by high memory use. */
  readonly refused: number;
  readonly reclaims: number;
  /**
   * Called to free memory when garbage collection was not enough. Returns whether any was freed.
   */
  onShort: ((wantedBytes: number) => boolean) | undefined;
  /**
   * Records that about `bytes` will be allocated, so that a burst of requests is noticed before the
   * next tick.
   */
  allocates(bytes: number): void;
  /** Like `allocates`, but returns an error to refuse the work with if memory is short. */
  refusalOf(bytes: number): EtcdError | undefined;
}

export interface MemoryGuardOptions {
  readonly budgets: MemoryBudgets;
  readonly processMemory: ProcessMemory;
  /** The memory that the key index, leases and v2 keys take. */
  readonly stateBytes: () => number;
  readonly isCompacting: () => boolean;
  /** Called at each tick while the state is over its budget. */
  readonly onStateFull: (stateBytes: number) => void;
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
  readonly logger: Logger;
}

export class MemoryGuard implements MemberMemory {
  readonly budgets: MemoryBudgets;
  usedBytes = 0;
  refused = 0;
  reclaims = 0;
  onShort: MemberMemory["onShort"];
  readonly #options: MemoryGuardOptions;
  #unmeasuredBytes = 0;
  #shortSinceMs: number | undefined;
  /** Memory use right after the last reclaim. */
  #reclaimedToBytes = 0;
  #reclaimAtMs = 0;
  #logAtMs = 0;
  #warnedSinceMs: number | undefined;
  /** While NOSPACE is deferred for a compaction: the state size at which it is raised anyway. */
  #awaitedUpToBytes: number | undefined;

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    this.budgets = options.budgets;
  }

  get stateBytes(): number {
    return this.#options.stateBytes();
  }

  get isStateFull(): boolean {
    return this.stateBytes >= this.budgets.state;
  }

  allocates(bytes: number): void {
    this.#unmeasuredBytes += bytes;
    if (this.#unmeasuredBytes >= MEASURE_BYTES) this.#measure();
  }

  refusalOf(bytes: number): EtcdError | undefined {
    this.allocates(bytes);
    if (this.#shortSinceMs === undefined) return undefined;
    this.refused += 1;
    return MEMORY_SHORT;
  }

  /** Called several times a second. */
  tick(): void {
    this.#measure();
    this.#reclaimIfWarned();
    if (!this.isStateFull) this.#awaitedUpToBytes = undefined;
    else if (!this.#awaitsCompaction()) this.#options.onStateFull(this.stateBytes);
  }

  /**
   * Whether to defer NOSPACE until the running compaction ends. Each member compacts at its own
   * pace, and a slow member must not raise the alarm again after an operator has compacted and
   * disarmed it. Compactions can run back to back, so the deferral also ends if the state keeps
   * growing.
   */
  #awaitsCompaction(): boolean {
    const upToBytes = this.#awaitedUpToBytes ?? this.stateBytes + this.budgets.state * GROWN_SHARE;
    const waits = this.#options.isCompacting() && this.stateBytes < upToBytes;
    this.#awaitedUpToBytes = waits ? upToBytes : undefined;
    return waits;
  }

  /**
   * Reclaims garbage that keeps memory use above the warning level. An idle member would otherwise
   * never reclaim it, because its use never reaches `budgets.high`.
   */
  #reclaimIfWarned(): void {
    const { processMemory, clock } = this.#options;
    const warnedBytes = this.budgets.limit * MEMORY_WARNED_SHARE;
    if (this.usedBytes < warnedBytes || this.usedBytes >= this.budgets.high) {
      this.#warnedSinceMs = undefined;
      return;
    }
    const startMs = clock.monotonicMs();
    this.#warnedSinceMs ??= startMs;
    if (startMs - this.#warnedSinceMs < WARNED_RECLAIM_MS) return;
    processMemory.reclaim(warnedBytes);
    this.reclaims += 1;
    this.usedBytes = processMemory.usedBytes();
    // Delay the next attempt. If this reclaim did not help, the memory is really in use.
    this.#warnedSinceMs = startMs + WARNED_RETRY_MS;
  }

  #shed(): void {
    const { limit, high } = this.budgets;
    if (this.usedBytes < high) return;
    const hasFreed = this.onShort?.(this.usedBytes - high + limit * REGROWN_SHARE) === true;
    if (hasFreed) this.#reclaimAtMs = 0;
  }

  #measure(): void {
    const { processMemory, clock, logger } = this.#options;
    const { limit, high } = this.budgets;
    this.#unmeasuredBytes = 0;
    this.usedBytes = processMemory.usedBytes();
    if (this.usedBytes >= high) this.#reclaimIfDue();
    if (this.usedBytes < high) {
      this.#shortSinceMs = undefined;
      return;
    }
    const nowMs = clock.monotonicMs();
    this.#shortSinceMs ??= nowMs;
    if (nowMs < this.#logAtMs) return;
    this.#logAtMs = nowMs + LOG_INTERVAL_MS;
    logger.warn("memory is near the limit; refusing writes; reduce the load or raise the limit", {
      "used-bytes": this.usedBytes,
      "state-bytes": this.stateBytes,
      "limit-bytes": limit,
    });
  }

  #reclaimIfDue(): void {
    const { processMemory, clock, timers } = this.#options;
    const startMs = clock.monotonicMs();
    const hasGrown = this.usedBytes - this.#reclaimedToBytes >= this.budgets.limit * REGROWN_SHARE;
    if (!hasGrown && startMs < this.#reclaimAtMs) return;
    processMemory.reclaim(this.budgets.high);
    this.reclaims += 1;
    this.usedBytes = processMemory.usedBytes();
    this.#reclaimedToBytes = this.usedBytes;
    // Deferred, because shedding could close the connection whose request is being handled now.
    if (this.usedBytes >= this.budgets.high) timers.soon(() => this.#shed());
    const endMs = clock.monotonicMs();
    const backoffMs = Math.min(startMs - (this.#shortSinceMs ?? startMs), BACKOFF_MS_MAX);
    this.#reclaimAtMs = endMs + Math.max(PAUSE_FACTOR * (endMs - startMs), backoffMs);
  }
}
