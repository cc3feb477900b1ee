/**
 * Keeps a member under its memory limit when the budgets alone do not: they count neither garbage
 * nor the sum over all connections. Nothing here affects what is applied, so members with
 * different limits keep the same state.
 *
 * - Measured use is high: reclaims garbage. If that does not help, the member is short of memory.
 *   It refuses its own clients' growth, and closes the connections that hold the most.
 * - The state is over its budget: raises NOSPACE, since other members' writes grow it too. This
 *   goes by the state's own size, so that no load on one member can stop the cluster's writes.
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

/** A flood can allocate too much between two ticks, so use is also measured after this much. */
const MEASURE_BYTES = 1024 * 1024;
/** A reclaim is repeated at once if the use has grown by this share of the limit since. */
const REGROWN_SHARE = 1 / 32;
/** Otherwise it waits this many times its own duration, and longer the longer the shortage is. */
const PAUSE_FACTOR = 4;
const BACKOFF_MS_MAX = 5_000;
/** Garbage must not keep the use for long where `health` warns. */
const WARNED_RECLAIM_MS = 5_000;
const WARNED_RETRY_MS = 30_000;
/** A full state may grow by this share of its budget while it is compacted. */
const GROWN_SHARE = 1 / 16;
const LOG_INTERVAL_MS = 10_000;

/** A member's memory under a limit. */
export interface MemberMemory {
  readonly budgets: MemoryBudgets;
  /** As last measured. */
  readonly usedBytes: number;
  /** Requests refused, and garbage collections forced, because the use was high. */
  readonly refused: number;
  readonly reclaims: number;
  /** Asked to free memory when a reclaim was not enough. Returns whether it has freed any. */
  onShort: ((wantedBytes: number) => boolean) | undefined;
  /** Announces work that takes about `bytes`, so that a flood is noticed before the next tick. */
  allocates(bytes: number): void;
  /** Like `allocates`, for work that can be refused. Undefined if there is enough memory. */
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
  /** The use that the last reclaim left. */
  #reclaimedToBytes = 0;
  #reclaimAtMs = 0;
  #logAtMs = 0;
  #warnedSinceMs: number | undefined;
  /** While the alarm waits for a compaction: the size of the state at which it waits no longer. */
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
   * Each member compacts at its own pace, and a slow one must not raise again an alarm that was
   * disarmed after that compaction. They may follow without a pause, so growth ends the wait too.
   */
  #awaitsCompaction(): boolean {
    const upToBytes = this.#awaitedUpToBytes ?? this.stateBytes + this.budgets.state * GROWN_SHARE;
    const waits = this.#options.isCompacting() && this.stateBytes < upToBytes;
    this.#awaitedUpToBytes = waits ? upToBytes : undefined;
    return waits;
  }

  /** An idle member allocates nothing, so it would never reach the high mark and reclaim there. */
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
    // If that did not help, the memory is in use, and another try can wait.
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
    // Later, because no connection may be closed in the middle of one of its requests.
    if (this.usedBytes >= this.budgets.high) timers.soon(() => this.#shed());
    const endMs = clock.monotonicMs();
    const backoffMs = Math.min(startMs - (this.#shortSinceMs ?? startMs), BACKOFF_MS_MAX);
    this.#reclaimAtMs = endMs + Math.max(PAUSE_FACTOR * (endMs - startMs), backoffMs);
  }
}
