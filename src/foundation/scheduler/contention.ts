/**
 * Detects contention, in which a client with little load competes with clients with heavy load.
 * During contention the member shortens its scheduler turns and its batches, to keep the light
 * client's latency low. This reduces throughput, so it is not done while all clients have a similar
 * load.
 */
import { Lane } from "./requester.ts";

const PERIOD_MS = 250;
/** How long contention is assumed to last after a light client was seen among heavy clients. */
const HOLD_MS = 2_000;
/**
 * A flow of requests is considered light if the average flow costs more than this many times as
 * much. Each connection has two flows: its small requests, and all its other requests.
 */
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

  /** If the measurement period is over, checks it for contention and starts the next period. */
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
