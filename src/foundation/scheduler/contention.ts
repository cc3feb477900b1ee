/**
 * Detects when a light client competes with heavy clients. Short turns and small batches keep the
 * light client's latency low, but cost throughput. So they are used only during contention, and a
 * uniform load runs at full speed.
 */
import { Lane } from "./requester.ts";

const PERIOD_MS = 250;
/** How long the member counts as contended after a period that had a light flow. */
const HOLD_MS = 2_000;
/** A flow is light if the average flow costs this many times as much. */
const LIGHT_RATIO = 8;

export class Contention {
  isContended = false;
  /** Each connection's cost in this period: `#small` for small requests, `#bulk` for the rest. */
  readonly #small = new Map<string, { cost: number }>();
  readonly #bulk = new Map<string, { cost: number }>();
  #periodEndMs = 0;
  #holdEndMs = 0;

  add(address: string, lane: Lane, cost: number, nowMs: number): void {
    this.tick(nowMs);
    const flows = lane === Lane.SMALL ? this.#small : this.#bulk;
    const flow = flows.get(address);
    if (flow === undefined) flows.set(address, { cost });
    else flow.cost += cost;
  }

  /** Ends the period if it is over. */
  tick(nowMs: number): void {
    if (nowMs < this.#periodEndMs) return;
    const count = this.#small.size + this.#bulk.size;
    let least = Number.POSITIVE_INFINITY;
    let total = 0;
    for (const flows of [this.#small, this.#bulk]) {
      for (const { cost } of flows.values()) {
        least = Math.min(least, cost);
        total += cost;
      }
      flows.clear();
    }
    if (least * LIGHT_RATIO < total / count) this.#holdEndMs = this.#periodEndMs + HOLD_MS;
    this.isContended = nowMs < this.#holdEndMs;
    this.#periodEndMs = nowMs + PERIOD_MS;
  }
}
