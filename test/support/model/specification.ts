/**
 * What a Range, Put, DeleteRange or Txn must do, written from the API's documentation and
 * docs/guarantees.md. It shares no code with src/, and does not follow etcd where etcd differs
 * from its documentation.
 *
 * The rest of the specification concerns more than one request: order is in linearizable.ts, leases
 * in lease-checks.ts, watches in watch-checks.ts, and compaction in compaction-checks.ts.
 */
import {
  type Compare,
  type Delete,
  type HistoryEvent,
  type KvRequest,
  type Operation,
  OPERATORS,
  type Pair,
  type Put,
  type Range,
  type Result,
  SORT_ORDERS,
  SORT_TARGETS,
  TARGETS,
  type Transaction,
} from "./history.ts";

/** The range end that means "no upper bound". */
export const OPEN_END = "\0";

/** An empty range end means one key. A range that ends at or before its start is empty. */
export function isInRange(key: string, lo: string, rangeEnd: string): boolean {
  if (rangeEnd === "") return key === lo;
  return key >= lo && (rangeEnd === OPEN_END || key < rangeEnd);
}

/** Only a request that asks for nothing but serializable reads may be answered from old data. */
export function mayBeStale({ success, failure }: Transaction): boolean {
  const operations = [...success, ...failure];
  return (
    operations.length > 0 &&
    operations.every((operation) => operation.kind === "range" && operation.isSerializable)
  );
}

/** Why the request must be refused in every state, even if the fault is in an unused branch. */
export function whyInvalid({ compares, success, failure }: Transaction): string | undefined {
  return [
    ...compares.map(whyInvalidCompare),
    ...[...success, ...failure].map(whyInvalidOperation),
    ...[success, failure].map(whyConflicting),
  ].find((reason) => reason !== undefined);
}

function whyInvalidCompare(compare: Compare): string | undefined {
  const { key, target, operator = "equal", operand = target, value } = compare;
  if (key === "") return "a comparison has no key";
  if (!OPERATORS.includes(operator) || !TARGETS.includes(target)) return "an unknown condition";
  // A zero operand is the same as none, whatever its kind.
  const isZero = /^0*$/.test(String(value));
  return operand === target || isZero ? undefined : "an operand of the wrong kind";
}

function whyInvalidOperation(operation: Operation): string | undefined {
  if (operation.kind === "txn") return whyInvalid(operation);
  if (operation.key === "") return "an operation has no key";
  if (operation.kind === "put") {
    if (operation.keepsValue && operation.value !== "") return "a value is kept and given";
    if (operation.keepsLease && operation.lease !== "0") return "a lease is kept and given";
  }
  if (operation.kind === "range") {
    const { sortOrder = "none", sortTarget = "key" } = operation;
    const isKnown = SORT_ORDERS.includes(sortOrder) && SORT_TARGETS.includes(sortTarget);
    if (!isKnown) return "an unknown sort";
  }
  return undefined;
}

/** No two operations of a branch may conflict, whichever way its nested transactions go. */
function whyConflicting(branch: readonly Operation[]): string | undefined {
  const parts = branch.map((operation) => leavesOf([operation]));
  const hasConflict = parts.some((part, at) => {
    const later = parts.slice(at + 1).flat();
    return part.some((first) => later.some((second) => conflict(first, second)));
  });
  return hasConflict ? "a key is written twice" : undefined;
}

/**
 * A key that is put must not also be put or deleted. An open-ended delete is exempt, so that a
 * transaction can clear the keyspace and refill it. But a put cannot keep what was just deleted.
 */
function conflict(first: Put | Delete | Range, second: Put | Delete | Range): boolean {
  if (first.kind === "put" && second.kind === "put") return first.key === second.key;
  if (first.kind === "put" && second.kind === "delete") {
    return second.rangeEnd !== OPEN_END && isInRange(first.key, second.key, second.rangeEnd);
  }
  if (first.kind !== "delete" || second.kind !== "put") return false;
  const keeps = second.keepsValue === true || second.keepsLease === true;
  return (first.rangeEnd !== OPEN_END || keeps) && isInRange(second.key, first.key, first.rangeEnd);
}

/** The operations in `operations` and in both branches of every transaction nested in them. */
export function leavesOf(operations: readonly Operation[]): (Put | Delete | Range)[] {
  return operations.flatMap((operation) =>
    operation.kind === "txn" ? leavesOf([...operation.success, ...operation.failure]) : [operation],
  );
}

/** The keys that exist in a range at a revision, in key order. */
export type Read = (key: string, rangeEnd: string, revision: number) => Pair[];

export interface Effect {
  /** Why the request fails in this state. A request that fails changes nothing. */
  readonly error?: "invalid" | "future revision" | "key not found";
  /** The changes, in order. Together they make one new revision, unless there are none. */
  readonly events: readonly HistoryEvent[];
  readonly isSuccess: boolean;
  readonly results: readonly Result[];
}

/** What the request does when the store is at `revision`. */
export function effectOf(request: KvRequest, read: Read, revision: number): Effect {
  const execution = new Execution(read, revision);
  const isValid = whyInvalid(request) === undefined;
  const response = isValid ? execution.transact(request) : undefined;
  if (response === undefined || execution.error !== undefined) {
    return { error: execution.error ?? "invalid", events: [], isSuccess: false, results: [] };
  }
  return { ...response, events: execution.events };
}

class Execution {
  readonly events: HistoryEvent[] = [];
  error: Effect["error"];
  readonly #read: Read;
  readonly #revision: number;

  constructor(read: Read, revision: number) {
    this.#read = read;
    this.#revision = revision;
  }

  /** Comparisons, even nested ones, see the state before the request. Operations see each other. */
  transact({ compares, success, failure }: Transaction): { isSuccess: boolean; results: Result[] } {
    const isSuccess = compares.every((compare) =>
      holds(compare, this.#read(compare.key, compare.rangeEnd ?? "", this.#revision)),
    );
    return { isSuccess, results: (isSuccess ? success : failure).map((one) => this.#perform(one)) };
  }

  #perform(operation: Operation): Result {
    switch (operation.kind) {
      case "put":
        return this.#put(operation);
      case "delete":
        return this.#delete(operation);
      case "range":
        return this.#range(operation);
      case "txn":
        return { kind: "txn", ...this.transact(operation) };
    }
  }

  #put({ key, value, lease, keepsValue, keepsLease, wantsPrevious }: Put): Result {
    const [before] = this.#current(key, "");
    if (before === undefined && (keepsValue || keepsLease)) this.error ??= "key not found";
    const modRevision = this.#revision + 1;
    const pair: Pair = {
      key,
      value: keepsValue ? (before?.value ?? "") : value,
      lease: keepsLease ? (before?.lease ?? "0") : lease,
      modRevision,
      createRevision: before?.createRevision ?? modRevision,
      version: (before?.version ?? 0) + 1,
    };
    this.events.push({ type: "put", pair });
    return { kind: "put", previous: wantsPrevious ? before : undefined };
  }

  #delete({ key, rangeEnd, wantsPrevious }: Delete): Result {
    const pairs = this.#current(key, rangeEnd);
    for (const pair of pairs) {
      this.events.push({ type: "delete", pair: deletedPair(pair.key, this.#revision + 1) });
    }
    return { kind: "delete", deleted: pairs.length, previous: wantsPrevious ? pairs : [] };
  }

  /** A revision of zero or less means the newest state. */
  #range(range: Range): Result {
    const { key, rangeEnd, revision } = range;
    if (revision > this.#revision) this.error ??= "future revision";
    const pairs = revision > 0 ? this.#read(key, rangeEnd, revision) : this.#current(key, rangeEnd);
    return select(range, pairs);
  }

  #current(key: string, rangeEnd: string): Pair[] {
    const pairs = new Map(this.#read(key, rangeEnd, this.#revision).map((one) => [one.key, one]));
    for (const { type, pair } of this.events) {
      if (type === "delete") pairs.delete(pair.key);
      else if (isInRange(pair.key, key, rangeEnd)) pairs.set(pair.key, pair);
    }
    return [...pairs.values()].sort((a, b) => order(a.key, b.key));
  }
}

/** A comparison must hold for every key of its range. A missing key has zeros, and no value. */
function holds(compare: Compare, pairs: readonly Pair[]): boolean {
  const { target, operator = "equal", operand = target } = compare;
  if (pairs.length === 0 && target === "value") return false;
  const missing = deletedPair(compare.key, 0);
  const field = target as keyof Pair;
  const value = operand === target ? compare.value : missing[field];
  return (pairs.length === 0 ? [missing] : pairs).every((pair) => {
    const sign =
      target === "lease" ? order(BigInt(pair.lease), BigInt(value)) : order(pair[field], value);
    return { equal: sign === 0, notEqual: sign !== 0, greater: sign > 0, less: sign < 0 }[
      operator as string
    ];
  });
}

/** Filters, sorts and then limits. Ties stay in key order. The count ignores filters and limit. */
function select(range: Range, pairs: readonly Pair[]): Result {
  const { sortOrder, sortTarget = "key", limit } = range;
  const count = pairs.length;
  if (range.isCountOnly) return { kind: "range", pairs: [], count, hasMore: false };
  const field = sortTarget as keyof Pair;
  const sorted = pairs
    .filter(({ modRevision }) => isWithin(modRevision, range.modRevisions))
    .filter(({ createRevision }) => isWithin(createRevision, range.createRevisions))
    .sort((a, b) => order(a[field], b[field]) * (sortOrder === "descend" ? -1 : 1));
  const taken = limit > 0 ? sorted.slice(0, limit) : sorted;
  const shown = range.isKeysOnly ? taken.map((pair) => ({ ...pair, value: "" })) : taken;
  return { kind: "range", pairs: shown, count, hasMore: taken.length < sorted.length };
}

/** A bound of zero is no bound. */
function isWithin(revision: number, [min, max]: readonly [number, number] = [0, 0]): boolean {
  return (min === 0 || revision >= min) && (max === 0 || revision <= max);
}

function order<T>(a: T, b: T): number {
  return Number(a > b) - Number(a < b);
}

export function deletedPair(key: string, modRevision: number): Pair {
  return { key, value: "", createRevision: 0, modRevision, version: 0, lease: "0" };
}
