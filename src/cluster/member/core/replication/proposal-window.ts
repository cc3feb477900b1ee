/**
 * Limits the proposals that are in Raft but not yet applied. The Raft log is first in, first out,
 * so fair queueing can help a client with little load only if the backlog waits outside Raft.
 *
 * Under contention, this limit (the window) adapts to batch latency. It grows while batches are
 * nearly as fast as the fastest recent batch, and shrinks otherwise. A slow disk or a distant peer
 * therefore still gets large batches. Sizes are in bytes, plus a fixed overhead per entry.
 */
import type { Clock } from "#io";
import { BATCH_BYTES_MAX, LOST_AFTER_ROUND_TRIPS } from "../common/limits.ts";

/** The minimum window. A single-member cluster uses half, since it has no peers to keep busy. */
export const WINDOW_MIN = 512 * 1024;
export const WINDOW_MAX = 2 * BATCH_BYTES_MAX;
/**
 * The window shrinks if a batch takes over twice as long as the fastest recent batch, and the
 * difference also exceeds this time.
 */
const QUEUEING_MS = 2;
/** How often the window is reset to its minimum, to measure batch latency without queueing. */
export const PROBE_MS = 10_000;
/**
 * Minimum time between window resets, in round trips. The window needs up to 30 round trips to grow
 * back.
 */
const PROBE_ROUND_TRIPS = 300;
/**
 * Minimum time before an unapplied batch stops occupying the window. A batch that was forwarded to
 * the leader may have been lost.
 */
const BATCH_LOST_MS_MIN = 500;

export interface WindowPeers {
  readonly isAlone: () => boolean;
  /** See `RoundTrips.requestMs`. */
  readonly roundTripMs: () => number;
}

interface Batch {
  readonly cost: number;
  readonly atMs: number;
  readonly isApplied: () => boolean;
}

export class ProposalWindow {
  readonly #clock: Clock;
  readonly #load: { readonly isContended: boolean };
  readonly #peers: WindowPeers;
  readonly #sizeMax: number;
  /** The batches in flight, oldest first. */
  readonly #batches: Batch[] = [];
  #inFlight = 0;
  /** How far the window has grown beyond its minimum. */
  #growth = 0;
  #fastestMs = Number.POSITIVE_INFINITY;
  #probeAtMs = 0;

  constructor(
    clock: Clock,
    load: { readonly isContended: boolean },
    peers: WindowPeers,
    budgetBytes = WINDOW_MAX,
  ) {
    this.#sizeMax = Math.min(budgetBytes, WINDOW_MAX);
    this.#peers = peers;
    this.#clock = clock;
    this.#load = load;
  }

  get size(): number {
    if (!this.#load.isContended) return this.#sizeMax;
    return (this.#peers.isAlone() ? WINDOW_MIN / 2 : WINDOW_MIN) + this.#growth;
  }

  /**
   * How many bytes the next batch may hold. It gets at most half the window, so that two batches
   * can be in flight at once.
   */
  get capacity(): number {
    return Math.min(this.size - this.#inFlight, this.size / 2);
  }

  /** Like `capacity`, but for clients with little load, which may exceed the window. */
  get capacityForLight(): number {
    return this.capacity + this.size / 2;
  }

  add(cost: number, isApplied: () => boolean): void {
    this.#inFlight += cost;
    this.#batches.push({ cost, isApplied, atMs: this.#clock.monotonicMs() });
  }

  /**
   * Frees the window space of batches that have been applied, or that have taken so long that they
   * are presumed lost.
   */
  update(): void {
    if (this.#batches.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const lostMs = Math.max(BATCH_LOST_MS_MIN, LOST_AFTER_ROUND_TRIPS * this.#peers.roundTripMs());
    for (let batch = this.#batches[0]; batch !== undefined; batch = this.#batches[0]) {
      const tookMs = nowMs - batch.atMs;
      if (tookMs < lostMs && !batch.isApplied()) return;
      this.#adapt(batch.cost, tookMs, nowMs);
      this.#batches.shift();
      this.#inFlight -= batch.cost;
    }
  }

  #adapt(cost: number, tookMs: number, nowMs: number): void {
    if (nowMs >= this.#probeAtMs) {
      this.#probeAtMs = nowMs + Math.max(PROBE_MS, PROBE_ROUND_TRIPS * this.#peers.roundTripMs());
      this.#fastestMs = tookMs;
      this.#growth = 0;
    }
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    if (tookMs > this.#fastestMs + Math.max(this.#fastestMs, QUEUEING_MS)) {
      this.#growth = Math.max(0, this.#growth - cost / 4);
    } else if (this.#load.isContended && this.#inFlight >= this.size / 2) {
      this.#growth = Math.min(this.#sizeMax - WINDOW_MIN, this.#growth + cost / 4);
    }
  }
}
