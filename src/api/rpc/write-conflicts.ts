/**
 * Finds writes of a transaction that conflict, whichever branches it takes (TX-04). A key that is
 * put must not also be put or deleted. Deletes may overlap each other.
 *
 * etcd accepts puts within a delete whose range has no end, and programs use that to clear the
 * keyspace and refill it. Such a put conflicts only if it would keep the deleted value or lease.
 */
import { compareKeys, type Key } from "#base";
import type { RequestOp, TxnRequest } from "#wire";

const OPEN_END = "\0";

/** The keys that some operations may put, and the intervals that they may delete. */
interface Writes {
  readonly puts: readonly Key[];
  readonly deletes: readonly Interval[];
}

/**
 * The key interval [lo, hi). Lists of intervals are sorted and disjoint, so joining two takes one
 * pass. `--max-txn-ops` limits the sum of the list lengths along each nesting path.
 */
interface Interval {
  readonly lo: Key;
  readonly hi: Key;
}

export function hasConflictingWrites(txn: TxnRequest): boolean {
  return writesOfTxn(txn) === undefined || openDeleteAfter(txn, undefined) === false;
}

/** Undefined if the writes conflict. The two branches may overlap, as only one of them runs. */
function writesOfTxn(txn: TxnRequest): Writes | undefined {
  const success = writesOfBranch(txn.success);
  const failure = success && writesOfBranch(txn.failure);
  if (success === undefined || failure === undefined) return undefined;
  if (failure.puts.length + failure.deletes.length === 0) return success;
  const puts = [...new Set([...success.puts, ...failure.puts])];
  return { puts, deletes: join(success.deletes, failure.deletes) };
}

function writesOfBranch(ops: readonly RequestOp[]): Writes | undefined {
  const ownPuts: Key[] = [];
  const ownDeletes: Interval[] = [];
  const nested: Writes[] = [];
  for (const op of ops) {
    if (op.kind === "put") {
      ownPuts.push(op.put.key);
    } else if (op.kind === "deleteRange") {
      const { key, rangeEnd } = op.deleteRange;
      const hi = rangeEnd.length === 0 ? `${key}\0` : rangeEnd;
      if (key < hi) ownDeletes.push({ lo: key, hi });
    } else if (op.kind === "txn") {
      const writes = writesOfTxn(op.txn);
      if (writes === undefined) return undefined;
      nested.push(writes);
    }
  }
  ownDeletes.sort((a, b) => compareKeys(a.lo, b.lo));
  const own = join(ownDeletes, []);
  // One pass in each direction checks every nested transaction against all the others.
  const deletes = joinDeletes(own, nested);
  if (deletes === undefined || joinDeletes([], nested.toReversed()) === undefined) return undefined;
  if (ownPuts.some((key) => isDeleted(deletes, key))) return undefined;
  // Sorting finds repeated keys faster than a Set, for which V8 internalizes each string.
  const puts = ownPuts.concat(nested.flatMap((writes) => writes.puts)).sort();
  return puts.some((key, at) => at > 0 && key === puts[at - 1]) ? undefined : { puts, deletes };
}

/** Adds each part's deletes to `first`. Undefined if a part puts a key that is already deleted. */
function joinDeletes(first: Interval[], parts: readonly Writes[]): Interval[] | undefined {
  let deletes = first;
  for (const part of parts) {
    if (part.puts.some((key) => isDeleted(deletes, key))) return undefined;
    if (part.deletes.length > 0) deletes = join(deletes, part.deletes);
  }
  return deletes;
}

/**
 * The lowest key from which an open-ended delete may have run after `txn`, given `before` for the
 * time before it. False if a put would keep the value or lease of a key that such a delete removed.
 */
function openDeleteAfter(txn: TxnRequest, before: Key | undefined): Key | undefined | false {
  let lowest = before;
  for (const branch of [txn.success, txn.failure]) {
    let from = before;
    for (const op of branch) {
      if (op.kind === "deleteRange" && op.deleteRange.rangeEnd === OPEN_END) {
        from = lower(from, op.deleteRange.key);
      } else if (op.kind === "put" && (op.put.ignoreValue || op.put.ignoreLease)) {
        if (from !== undefined && from <= op.put.key) return false;
      } else if (op.kind === "txn") {
        const after = openDeleteAfter(op.txn, from);
        if (after === false) return false;
        from = after;
      }
    }
    lowest = lower(lowest, from);
  }
  return lowest;
}

function lower(a: Key | undefined, b: Key | undefined): Key | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a;
}

/** The union of two sorted lists, itself sorted and disjoint. */
function join(a: readonly Interval[], b: readonly Interval[]): Interval[] {
  const joined: Interval[] = [];
  let last: { lo: Key; hi: Key } | undefined;
  let atA = 0;
  let atB = 0;
  while (atA < a.length || atB < b.length) {
    const fromA = a[atA];
    const fromB = b[atB];
    const takesA = fromB === undefined || (fromA !== undefined && fromA.lo <= fromB.lo);
    const next = (takesA ? fromA : fromB) as Interval;
    if (takesA) atA += 1;
    else atB += 1;
    if (last === undefined || next.lo > last.hi) {
      last = { lo: next.lo, hi: next.hi };
      joined.push(last);
    } else if (next.hi > last.hi) {
      last.hi = next.hi;
    }
  }
  return joined;
}

function isDeleted(deletes: readonly Interval[], key: Key): boolean {
  let lo = 0;
  let hi = deletes.length;
  while (lo < hi) {
    const middle = (lo + hi) >>> 1;
    if ((deletes[middle] as Interval).lo <= key) lo = middle + 1;
    else hi = middle;
  }
  return lo > 0 && key < (deletes[lo - 1] as Interval).hi;
}
