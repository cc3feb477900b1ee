/**
 * Decides the order in which waiting proposals enter Raft. Internal and administrative proposals go
 * first. Client proposals keep their order of arrival if they all fit into the next batch.
 * Otherwise the batch's bytes are shared fairly among the clients.
 */
import { FairQueue, isInternal, laneOf, type Requester } from "#scheduler";
import { BATCH_BYTES_MAX, BATCH_ENTRIES_MAX } from "../common/limits.ts";

/**
 * The fixed cost of applying an entry, expressed in bytes: applying takes about as long as writing
 * and copying this much data.
 */
const ENTRY_OVERHEAD_BYTES = 1_024;
/** Bytes that one flow of the fair queue may add to a batch before the next flow gets its turn. */
const QUANTUM_BYTES = 32 * 1024;

export interface Queued {
  readonly data: Buffer;
  readonly requester?: Requester | undefined;
}

/**
 * How much a batch may hold, as a sum of `costOf`. Clients with little load may fill it up to the
 * higher limit, `capacityForLight`.
 */
export interface Capacity {
  readonly capacity: number;
  readonly capacityForLight: number;
}

export function costOf({ data }: Queued): number {
  return data.length + ENTRY_OVERHEAD_BYTES;
}

export class ProposalQueue<T extends Queued> {
  #first: T[] = [];
  /** Clients' proposals in arrival order. They move to `#fair` only when there is a backlog. */
  #arrived: T[] = [];
  #arrivedCost = 0;
  readonly #fair = new FairQueue<T>(QUANTUM_BYTES, costOf);

  get size(): number {
    return this.#first.length + this.#arrived.length + this.#fair.size;
  }

  /**
   * The total `costOf` the queued client proposals, which may be refused under overload. Excludes
   * internal proposals and batches put back with `unshift`.
   */
  get cost(): number {
    return this.#arrivedCost + this.#fair.weight;
  }

  push(item: T): void {
    if (item.requester === undefined) {
      this.#first.push(item);
    } else {
      this.#arrived.push(item);
      this.#arrivedCost += costOf(item);
    }
  }

  /** Returns a batch from `take` to the front of the queue. */
  unshift(items: readonly T[]): void {
    this.#first = [...items, ...this.#first];
  }

  /** Removes the next batch. Its last entry may exceed the capacity. */
  take({ capacity, capacityForLight }: Capacity): T[] {
    let count = 0;
    let bytes = 0;
    for (; count < this.#first.length && fits(count, bytes); count += 1) {
      bytes += (this.#first[count] as T).data.length;
    }
    const batch = this.#first.splice(0, count);
    const fair = this.#fair;
    const arrived = this.#arrived;
    const isAllFitting =
      this.#arrivedCost <= capacity && fits(count + arrived.length, bytes + this.#arrivedCost);
    if (fair.size === 0 && isAllFitting) {
      this.#clearArrived();
      return count === 0 ? arrived : batch.concat(arrived);
    }
    this.#sort();
    let cost = 0;
    while (fair.size > 0 && fits(batch.length, bytes)) {
      if (cost >= capacity && (cost >= capacityForLight || !fair.isNextLight)) break;
      const item = fair.shift() as T;
      fair.charge(costOf(item));
      cost += costOf(item);
      bytes += item.data.length;
      batch.push(item);
    }
    return batch;
  }

  /** Removes the newest proposal of the client, or the follower, that has the most waiting. */
  popHeaviest(among: "clients" | "followers"): T | undefined {
    this.#sort();
    return this.#fair.popHeaviest((identity) => isInternal(identity) === (among === "followers"));
  }

  /** Keeps only the proposals that pass the test. */
  retain(isKept: (item: T) => boolean): void {
    if (this.size === 0) return;
    this.#first = this.#first.filter(isKept);
    this.#arrived = this.#arrived.filter(isKept);
    this.#arrivedCost = this.#arrived.reduce((cost, item) => cost + costOf(item), 0);
    this.#fair.retain(isKept);
  }

  #sort(): void {
    for (const item of this.#arrived) {
      this.#fair.push(item.requester as Requester, laneOf(item.data.length), item);
    }
    this.#clearArrived();
  }

  #clearArrived(): void {
    this.#arrived = [];
    this.#arrivedCost = 0;
  }
}

function fits(entries: number, bytes: number): boolean {
  return entries < BATCH_ENTRIES_MAX && bytes < BATCH_BYTES_MAX;
}
