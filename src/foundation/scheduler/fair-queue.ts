/**
 * A queue that shares processing cost fairly on three levels: among client identities, among the
 * connections of an identity, and among the lanes (request classes) of a connection. Each of these
 * is called a flow. Every level is a deficit round robin that serves new flows before backlogged
 * ones, as FQ-CoDel does (RFC 8290). A client with few requests therefore does not wait for a full
 * round.
 *
 * An item is charged after it is taken, when its cost is known. A flow that overdraws its credit is
 * skipped in later rounds until the debt is paid.
 *
 * Invariants: the size and weight of a flow are the sums over its children; each child is in
 * exactly one of its parent's two lists; an empty flow is forgotten once it has no debt.
 */
import { assert, Deque, Heap, type HeapOrder } from "#base";
import type { Lane, Requester } from "./requester.ts";

/**
 * How many quanta (per-turn cost allowances) newly active flows may use before a backlogged flow is
 * served. This keeps backlogged flows from starving.
 */
const NEW_FLOW_QUANTA = 8;
/**
 * The cost charged for one item is capped at this many per-turn allowances (quanta), because the
 * item's measured time may include a GC pause.
 */
const CHARGE_QUANTA_MAX = 64;
/**
 * A lower cap on the charge for a new flow, so that a GC pause does not penalize a light client.
 */
const NEW_CHARGE_QUANTA_MAX = 2;

class Flow {
  readonly key: string | Lane;
  size = 0;
  weight = 0;
  credit: number;
  isNew = true;
  /** How many flows its parent had adopted before it. */
  number = 0;
  /** Its position in the parent's heap of weights; -1 if it is not there. */
  position = -1;

  constructor(key: string | Lane, credit: number) {
    this.key = key;
    this.credit = credit;
  }

  add(size: number, weight: number): void {
    this.size += size;
    this.weight += weight;
  }
}

/** A tie goes to the flow that was added last. */
const HEAVIEST_FIRST: HeapOrder<Flow> = {
  before: (a, b) => (a.weight - b.weight || a.number - b.number) > 0,
  positionOf: (flow) => flow.position,
  place: (flow, position) => {
    flow.position = position;
  },
};

class LaneFlow<T> extends Flow {
  readonly items = new Deque<T>();
}

class Group<F extends Flow> extends Flow {
  readonly children = new Map<string | Lane, F>();
  readonly #quantum: number;
  readonly #new = new Deque<F>();
  readonly #backlogged = new Deque<F>();
  #newCredit: number;
  #adopted = 0;
  /** The children that have items. It exists only from a call of `heaviest` until none has any. */
  #byWeight: Heap<F> | undefined;
  /** How many children have lost their last item to `popHeaviest` since `forgetEmpty`. */
  #emptied = 0;

  constructor(key: string | Lane, quantum: number) {
    super(key, quantum);
    this.#quantum = quantum;
    this.#newCredit = NEW_FLOW_QUANTA * quantum;
  }

  adopt(child: F): F {
    child.number = this.#adopted++;
    this.children.set(child.key, child);
    this.#new.push(child);
    return child;
  }

  /** The child to serve next. The group must not be empty. */
  next(): F {
    for (;;) {
      const mayServeNew = this.#newCredit > 0 || this.#backlogged.first === undefined;
      const list = mayServeNew && this.#new.first !== undefined ? this.#new : this.#backlogged;
      const child = list.first;
      assert(child !== undefined, "fair queue: a flow with items must have a child with items");
      if (child.credit > 0 && child.size > 0) return child;
      list.shift();
      if (!child.isNew && child.size > 0) this.#newCredit = NEW_FLOW_QUANTA * this.#quantum;
      if (child.credit > 0) {
        this.children.delete(child.key);
      } else {
        child.credit += this.#quantum;
        child.isNew = false;
        this.#backlogged.push(child);
      }
    }
  }

  /** Whether `child` is served ahead of a backlogged sibling. */
  isOvertaking(child: F): boolean {
    return child.isNew && this.#backlogged.first !== undefined;
  }

  charge(child: F, cost: number): void {
    const quantaMax = child.isNew ? NEW_CHARGE_QUANTA_MAX : CHARGE_QUANTA_MAX;
    child.credit -= Math.min(cost, quantaMax * this.#quantum);
    if (child.isNew) this.#newCredit -= cost;
  }

  /** The heaviest child that has items and passes `isCandidate`. */
  heaviest(isCandidate?: (key: string) => boolean): F | undefined {
    const heap = this.#byWeight ?? this.#weigh();
    const skipped: F[] = [];
    let found = heap.peek();
    while (found !== undefined && isCandidate?.(found.key as string) === false) {
      skipped.push(heap.pop() as F);
      found = heap.peek();
    }
    for (const child of skipped) heap.push(child);
    return found;
  }

  #weigh(): Heap<F> {
    const heap = new Heap<F>(HEAVIEST_FIRST);
    for (const child of this.children.values()) if (child.size > 0) heap.push(child);
    this.#byWeight = heap;
    return heap;
  }

  /** Changes the size and weight of a child. */
  count(child: F, size: number, weight: number): void {
    child.add(size, weight);
    const heap = this.#byWeight;
    if (heap === undefined) return;
    if (child.size === 0) heap.remove(child);
    else if (child.position < 0) heap.push(child);
    else heap.update(child);
    if (heap.size === 0) this.#byWeight = undefined;
  }

  /** Notes that a child was emptied. Forgetting takes a scan, so it waits until half are. */
  emptied(): void {
    this.#emptied += 1;
    if (this.#emptied * 2 >= this.children.size) this.forgetEmpty();
  }

  forgetEmpty(): void {
    this.#emptied = 0;
    const isKept = (child: F): boolean => child.size > 0 || !this.children.delete(child.key);
    this.#new.retain(isKept);
    this.#backlogged.retain(isKept);
  }
}

type ConnectionFlow<T> = Group<LaneFlow<T>>;
type IdentityFlow<T> = Group<ConnectionFlow<T>>;
type Path<T> = readonly [IdentityFlow<T>, ConnectionFlow<T>, LaneFlow<T>];

export class FairQueue<T extends object> {
  readonly #quantum: number;
  readonly #weightOf: (item: T) => number;
  readonly #root: Group<IdentityFlow<T>>;
  /** The identity, connection and lane of the item that `shift` returned last. */
  #served: Path<T> | undefined;

  /**
   * `quantum` is the cost that a flow may use in one turn. `weightOf` returns an item's integer
   * weight, by which `popHeaviest` finds the heaviest client.
   */
  constructor(quantum: number, weightOf: (item: T) => number) {
    this.#quantum = quantum;
    this.#weightOf = weightOf;
    this.#root = new Group("", quantum);
  }

  get size(): number {
    return this.#root.size;
  }

  get weight(): number {
    return this.#root.weight;
  }

  /** Whether the next item comes from a flow with little load, and is served ahead of a backlog. */
  get isNextLight(): boolean {
    if (this.size === 0) return false;
    const [identity, connection, lane] = this.#next();
    return (
      this.#root.isOvertaking(identity) ||
      identity.isOvertaking(connection) ||
      connection.isOvertaking(lane)
    );
  }

  push({ identity: name, peer: { address } }: Requester, laneKey: Lane, item: T): void {
    const root = this.#root;
    const quantum = this.#quantum;
    // The queue is empty, so past credits and debts no longer matter.
    if (root.size === 0 && root.children.size > 0) root.forgetEmpty();
    const identity = root.children.get(name) ?? root.adopt(new Group(name, quantum));
    const connection =
      identity.children.get(address) ?? identity.adopt(new Group(address, quantum));
    const lane =
      connection.children.get(laneKey) ?? connection.adopt(new LaneFlow(laneKey, quantum));
    lane.items.push(item);
    this.#count([identity, connection, lane], item, 1);
  }

  /** Takes the next item. Call `charge` with its cost before taking another. */
  shift(): T | undefined {
    if (this.size === 0) return undefined;
    const path = this.#next();
    const item = path[2].items.shift() as T;
    this.#count(path, item, -1);
    this.#served = path;
    return item;
  }

  charge(cost: number): void {
    assert(this.#served !== undefined && cost > 0, "fair queue: a taken item is charged once");
    const [identity, connection, lane] = this.#served;
    this.#served = undefined;
    this.#root.charge(identity, cost);
    identity.charge(connection, cost);
    connection.charge(lane, cost);
  }

  /**
   * Finds the heaviest identity that passes `isCandidate`, then its heaviest connection, then that
   * connection's heaviest lane. Removes and returns the lane's newest item.
   */
  popHeaviest(isCandidate?: (identity: string) => boolean): T | undefined {
    const identity = this.#root.heaviest(isCandidate);
    if (identity === undefined) return undefined;
    const connection = identity.heaviest() as ConnectionFlow<T>;
    const lane = connection.heaviest() as LaneFlow<T>;
    const item = lane.items.pop() as T;
    this.#count([identity, connection, lane], item, -1);
    if (connection.size === 0) identity.emptied();
    if (identity.size === 0) this.#root.emptied();
    return item;
  }

  /** Keeps only the items that pass the test. */
  retain(isKept: (item: T) => boolean): void {
    for (const identity of this.#root.children.values()) {
      for (const connection of identity.children.values()) {
        for (const lane of connection.children.values()) {
          lane.items.retain((item) => {
            if (isKept(item)) return true;
            this.#count([identity, connection, lane], item, -1);
            return false;
          });
        }
      }
      identity.forgetEmpty();
    }
    this.#root.forgetEmpty();
  }

  #next(): Path<T> {
    const identity = this.#root.next();
    const connection = identity.next();
    return [identity, connection, connection.next()];
  }

  #count([identity, connection, lane]: Path<T>, item: T, sign: 1 | -1): void {
    const weight = sign * this.#weightOf(item);
    this.#root.add(sign, weight);
    this.#root.count(identity, sign, weight);
    identity.count(connection, sign, weight);
    connection.count(lane, sign, weight);
  }
}
