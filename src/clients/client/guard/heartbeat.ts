/**
 * Computes how stale a read from the local member may be, without comparing wall clocks. Each read
 * includes a heartbeat key, which `holdfast guard beat` keeps rewriting. One such write is a beat.
 *
 * A writer sends each beat no sooner than `periodMs` after it saw the previous beat committed, and
 * adds that period to `elapsedMs`. Suppose that a linearizable read sent at time t saw beat A. The
 * next beat, B, was then committed after t, and any later beat C after t + (C.elapsedMs -
 * B.elapsedMs). A local read that sees C is at least that fresh. This also detects a member with a
 * constant lag, although its heartbeat key keeps changing.
 */
import type { KeyValue } from "../types.ts";
import { CLOCK_RATE_ERROR, parseRecord } from "./registry.ts";

export interface Beat {
  /** Identifies an unbroken sequence of heartbeat writes, which may have had several writers. */
  readonly chain: string;
  readonly elapsedMs: number;
  readonly periodMs: number;
  readonly writer: string;
}

export function parseBeat(kv: KeyValue | undefined): Beat | undefined {
  if (kv === undefined) return undefined;
  const beat = parseRecord<Beat>(kv.value, {
    chain: "string",
    elapsedMs: "number",
    periodMs: "number",
    writer: "string",
  });
  return beat !== undefined && beat.periodMs > 0 ? beat : undefined;
}

/** The heartbeat counts as stalled when it has not advanced for this many periods. */
const STALLED_PERIODS = 2;

/**
 * Computes how stale each read may be from the heartbeat value that it returned. Reads must be
 * given in revision order.
 */
export class HeartbeatTracker {
  /** The newest beat seen. */
  beat: Beat | undefined = undefined;
  #hasRead = false;
  #advancedAtMs = Number.NEGATIVE_INFINITY;
  /** A lower bound on the local time at which the heartbeat's `elapsedMs` was zero. */
  #offsetMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns a lower bound on the local time at which a read's data was current, or -Infinity if the
   * read shows no live heartbeat.
   */
  observe(beat: Beat | undefined, sentAtMs: number, isLinearizable: boolean): number {
    const previous = this.beat;
    const hadRead = this.#hasRead;
    this.beat = beat;
    this.#hasRead = true;
    if (beat?.chain !== previous?.chain) this.#offsetMs = Number.NEGATIVE_INFINITY;
    if (beat === undefined) return Number.NEGATIVE_INFINITY;
    const isSame = beat.chain === previous?.chain && beat.elapsedMs <= previous.elapsedMs;
    const hasAdvanced = hadRead && !isSame;
    if (hasAdvanced) this.#advancedAtMs = sentAtMs;
    if (!isLinearizable) {
      return hasAdvanced ? this.#offsetMs + discounted(beat.elapsedMs) : Number.NEGATIVE_INFINITY;
    }
    const offsetMs = sentAtMs - discounted(beat.elapsedMs + beat.periodMs);
    this.#offsetMs = Math.max(this.#offsetMs, offsetMs);
    const isLive = sentAtMs - this.#advancedAtMs <= STALLED_PERIODS * beat.periodMs;
    return isLive ? sentAtMs : Number.NEGATIVE_INFINITY;
  }
}

function discounted(ms: number): number {
  return ms * (1 - CLOCK_RATE_ERROR);
}
