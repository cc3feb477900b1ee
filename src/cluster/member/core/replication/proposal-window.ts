/**
 * Limits the proposals that are in Raft and not yet applied. The log is first in, first out, so
 * fair queueing helps a light client only if the backlog waits in front of Raft and not inside it.
 *
 * While the member is contended, the window follows the latency of batches: it grows while they
 * take little longer than the fastest recent one, and shrinks otherwise. A slow disk or a distant
 * peer therefore still gets large batches. Amounts are in bytes, with a surcharge for each entry.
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
/** How often the window is closed to its minimum, to measure the fastest batch again. */
export const PROBE_MS = 10_000;
/** The minimum probe interval in round trips. The window needs up to 30 to grow back. */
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

  /** What the next batch may hold: half the window at most, so that two batches overlap. */
  get capacity(): number {
    return Math.min(this.size - this.#inFlight, this.size / 2);
  }

  /** Like `capacity`, for the proposals of light clients, which may overdraw the window. */
  get capacityForLight(): number {
    return this.capacity + this.size / 2;
  }

  add(cost: number, isApplied: () => boolean): void {
    this.#inFlight += cost;
    this.#batches.push({ cost, isApplied, atMs: this.#clock.monotonicMs() });
  }

  /** Releases the batches that have been applied. */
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
