/**
 * Runs a transaction in three phases: decide, check, then execute.
 *
 * First all comparisons, including those of nested transactions, are evaluated against the state
 * before the transaction (TX-09). Then every operation that could fail is checked against that same
 * state (TX-13). Only then is anything written, so a transaction is never partly applied.
 * Comparisons, deletes and reads can cover ranges of any size, so they periodically yield to the
 * event loop.
 */
import { assert, type Sliced, waitFor, type WorkBudget } from "#base";
import { type EtcdError, errors } from "#errors";
import type { LeaseTable } from "#lease";
import type { Store, WriteTransaction } from "#mvcc";
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  emptyRangeRequest,
  keyValueLease,
  keyValueValue,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "#wire";
import { holdAll } from "./compare.ts";
import type { PagedView } from "./range-pages.ts";
import { hasKnownSort, pointQuery } from "./range.ts";
import type { ResponseRecords } from "./response-records.ts";

/** A view fixed at the store's current revision. Later writes do not change its revision. */
export function viewOf(store: Store): PagedView {
  return {
    revision: store.currentRevision,
    prefetching: store,
    locate: (query, onCut) => store.locate(query, onCut),
    count: (query) => store.count(query),
    firstCreated: (query, order) => store.firstCreated(query, order),
  };
}

/**
 * Evaluates the comparisons, and appends to `path` which branch each transaction takes: first
 * `txn`, then the transactions nested in its chosen branch, depth first. This reads the store, so
 * authorize the request first.
 *
 * As in etcd, nesting is not limited here: the proposer enforces `--max-txn-ops` (TX-02), and the
 * decoder bounds the recursion.
 */
export function* decide(
  path: boolean[],
  view: PagedView,
  txn: TxnRequest,
  budget: WorkBudget,
): Sliced<void> {
  const isSuccess = yield* holdAll(view, txn.compare, budget);
  path.push(isSuccess);
  for (const operation of isSuccess ? txn.success : txn.failure) {
    if (operation.kind === "txn") yield* decide(path, view, operation.txn, budget);
  }
}

/** The operations that will run on the branches in `path`, with nested transactions flattened. */
export function operationsOn(txn: TxnRequest, path: readonly boolean[]): RequestOp[] {
  let at = 0;
  const flatten = ({ success, failure }: TxnRequest): RequestOp[] =>
    (path[at++] === true ? success : failure).flatMap((one) =>
      one.kind === "txn" ? flatten(one.txn) : one,
    );
  return flatten(txn);
}

export interface TxnRunOptions {
  readonly store: Store;
  readonly leases: LeaseTable;
  /** The branches taken, as computed by `decide`. */
  readonly path: readonly boolean[];
  /** Collects the response's records. Undefined when nobody waits for the response. */
  readonly records: ResponseRecords | undefined;
  readonly budget: WorkBudget;
}

/** Runs one transaction along the branches that `decide` chose. Call `check`, then `execute`. */
export class TxnRun {
  readonly #store: Store;
  readonly #leases: LeaseTable;
  readonly #path: readonly boolean[];
  readonly #records: ResponseRecords | undefined;
  readonly #budget: WorkBudget;
  #at = 0;

  constructor(options: TxnRunOptions) {
    this.#store = options.store;
    this.#leases = options.leases;
    this.#path = options.path;
    this.#records = options.records;
    this.#budget = options.budget;
  }

  /** Returns the first error that the operations would cause, in their order. */
  check(txn: TxnRequest): EtcdError | undefined {
    this.#at = 0;
    const refusal = this.#check(txn);
    if (refusal !== undefined) return refusal;
    assert(this.#at === this.#path.length, "txn: every chosen branch must be checked");
    return undefined;
  }

  #check(txn: TxnRequest): EtcdError | undefined {
    for (const operation of this.#branch(txn)) {
      const refusal = this.#checkOperation(operation);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #checkOperation(operation: RequestOp): EtcdError | undefined {
    switch (operation.kind) {
      case "range":
        return checkRange(this.#store, operation.range);
      case "put":
        return checkPut(this.#store, this.#leases, operation.put);
      case "deleteRange":
        return operation.deleteRange.key === "" ? errors.EmptyKey : undefined;
      case "txn":
        return this.#check(operation.txn);
      default:
        return errors.KeyNotFound;
    }
  }

  /** Runs the operations in order; reads see the writes before them (TX-09). */
  execute(tx: WriteTransaction, txn: TxnRequest): Sliced<TxnResponse> {
    this.#at = 0;
    return this.#execute(tx, txn);
  }

  *#execute(tx: WriteTransaction, txn: TxnRequest): Sliced<TxnResponse> {
    const records = this.#records;
    const budget = this.#budget;
    const succeeded = this.#path[this.#at] as boolean;
    const responses: ResponseOp[] = [];
    for (const operation of this.#branch(txn)) {
      let response: ResponseOp | undefined;
      if (operation.kind === "put") {
        response = { kind: "put", put: this.#put(tx, operation.put) };
        if (budget.spend(1)) yield;
      } else if (operation.kind === "deleteRange") {
        const deleteRange = yield* executeDelete(tx, operation.deleteRange, records, budget);
        response = { kind: "deleteRange", deleteRange };
      } else if (operation.kind === "txn") {
        response = { kind: "txn", txn: yield* this.#execute(tx, operation.txn) };
      } else if (operation.kind === "range" && records !== undefined) {
        // A range changes nothing, so it is skipped if nobody reads the response (TX-16).
        response = { kind: "range", range: yield* records.range(tx, operation.range) };
      }
      if (records !== undefined && response !== undefined) responses.push(response);
    }
    return { revision: 0, succeeded, responses };
  }

  #put(tx: WriteTransaction, put: PutRequest): PutResponse {
    if (put.prevKv) {
      this.#records?.point(tx, put.key, (kv) => {
        response.prevKv = kv;
      });
    }
    const response = executePut(tx, put, false);
    return response;
  }

  /** Returns the branch taken, and advances to the next decision in the path. */
  #branch(txn: TxnRequest): readonly RequestOp[] {
    const isSuccess = this.#path[this.#at];
    assert(isSuccess !== undefined, "txn: a branch must be chosen before it runs");
    this.#at += 1;
    return isSuccess ? txn.success : txn.failure;
  }
}

/** Validates a range inside a transaction (TX-11). */
export function checkRange(
  store: Pick<Store, "currentRevision" | "compactRevision">,
  request: RangeRequest,
): EtcdError | undefined {
  if (request.key === "") return errors.EmptyKey;
  if (!hasKnownSort(request)) return errors.InvalidSortOption;
  if (request.revision === 0) return undefined;
  if (request.revision > store.currentRevision) return errors.FutureRev;
  if (request.revision < store.compactRevision) return errors.Compacted;
  return undefined;
}

function checkPut(store: Store, leases: LeaseTable, put: PutRequest): EtcdError | undefined {
  if (put.key === "") return errors.EmptyKey;
  if (put.lease !== 0n && !leases.has(put.lease)) return errors.LeaseNotFound;
  if (put.ignoreValue || put.ignoreLease) {
    if (store.count(pointQuery(put.key)) === 0) return errors.KeyNotFound;
  }
  return undefined;
}

/** Executes a validated put. With `ignoreValue` or `ignoreLease`, the key must exist. */
export function executePut(tx: WriteTransaction, put: PutRequest, isWaited: boolean): PutResponse {
  let value = put.value;
  let lease = put.lease;
  let prevKv: Buffer | undefined;
  if (put.ignoreValue || put.ignoreLease || (put.prevKv && isWaited)) {
    const outcome = tx.range(pointQuery(put.key));
    const before = outcome.kind === "ok" ? outcome.kvs[0] : undefined;
    if (before !== undefined) {
      if (put.ignoreValue) value = keyValueValue(before);
      if (put.ignoreLease) lease = keyValueLease(before);
      if (put.prevKv && isWaited) prevKv = before;
    }
  }
  tx.put(put.key, value, lease);
  return { revision: tx.revision, prevKv };
}

/** Deletes a key or range. The response's `prevKvs` is filled later, by `records.read`. */
export function* executeDelete(
  tx: WriteTransaction,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
  records: ResponseRecords | undefined,
  budget: WorkBudget,
): Sliced<DeleteRangeResponse> {
  let prevKvs: Buffer[] = [];
  if (prevKv && records !== undefined) {
    prevKvs = (yield* records.range(tx, { ...emptyRangeRequest(), key, rangeEnd })).kvs;
  }
  let deleted = 0;
  for (let from = key; ;) {
    const keysMax = budget.left;
    yield* waitFor(tx.prefetchDelete(from, rangeEnd, keysMax));
    const keys = tx.deleteRange(from, rangeEnd, keysMax);
    deleted += keys.length;
    if (budget.spend(Math.max(1, keys.length))) yield;
    if (rangeEnd === "" || keys.length < keysMax) break;
    from = `${keys[keys.length - 1]}\0`;
  }
  return { revision: tx.revision, deleted, prevKvs };
}
