/**
 * Runs read-only transactions, which do not go through the Raft log. A large one yields to the
 * event loop periodically, but still reads the store as it was when the transaction began.
 */
import { type Sliced, SlicedTask, WorkBudget } from "#base";
import { type EtcdError, errors } from "#errors";
import type { Store } from "#mvcc";
import type { RangeRequest, RequestOp, TxnRequest, TxnResponse } from "#wire";
import { holdAll } from "./compare.ts";
import { BYTES_PER_UNIT } from "./range-pages.ts";
import { ResponseRecords, responseTooLarge } from "./response-records.ts";
import { type ApplySettings, DEFAULT_APPLY_SETTINGS } from "./settings.ts";
import { checkRange, viewOf } from "./txn.ts";

export type ReadTxnOutcome = TxnResponse | EtcdError;

/** The approximate limit on the bytes that a transaction reads between two yields. */
export const TXN_SLICE_BYTES = DEFAULT_APPLY_SETTINGS.sliceUnits * BYTES_PER_UNIT;

/** Whether a transaction is read-only: both branches contain only range operations (TX-12). */
export function isReadOnlyTxn(txn: TxnRequest): boolean {
  return txn.success.every(isRange) && txn.failure.every(isRange);
}

function isRange(operation: RequestOp): boolean {
  return operation.kind === "range";
}

/**
 * Runs a read-only transaction. For a large read, returns a task that does the rest in steps.
 * Compaction is delayed until that task is finished or canceled.
 */
export function startReadTxn(
  store: Store,
  txn: TxnRequest,
  settings: ApplySettings = DEFAULT_APPLY_SETTINGS,
): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
  return SlicedTask.start(pinned(store, txn, read(store, txn, settings)));
}

/**
 * Reads a sorted or filtered range. Its response is streamed, and its caller watches the memory, so
 * it may have any size that gRPC allows.
 */
export function startSelection(
  store: Store,
  range: RangeRequest,
  { sliceUnits, onHeld }: ApplySettings = DEFAULT_APPLY_SETTINGS,
): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
  const operation = {
    kind: "range",
    range: { ...range, revision: Math.max(0, range.revision) },
  } as const;
  const settings = {
    ...DEFAULT_APPLY_SETTINGS,
    sliceUnits,
    onHeld,
    unmeasuredRecordsMax: Infinity,
  };
  return startReadTxn(store, { compare: [], success: [operation], failure: [] }, settings);
}

function* read(store: Store, txn: TxnRequest, settings: ApplySettings): Sliced<ReadTxnOutcome> {
  const view = viewOf(store);
  const revisions = { currentRevision: view.revision, compactRevision: store.compactRevision };
  const budget = new WorkBudget(settings.sliceUnits);
  const succeeded = yield* holdAll(view, txn.compare, budget);
  const ranges: RangeRequest[] = [];
  for (const operation of succeeded ? txn.success : txn.failure) {
    if (operation.kind !== "range") return errors.KeyNotFound;
    const refusal = checkRange(revisions, operation.range);
    if (refusal !== undefined) return refusal;
    ranges.push(operation.range);
  }
  const response: TxnResponse = { revision: view.revision, succeeded, responses: [] };
  const records = new ResponseRecords(settings, budget);
  for (const range of ranges) {
    response.responses.push({ kind: "range", range: yield* records.range(view, range) });
  }
  yield* records.read();
  return records.excess === undefined ? response : responseTooLarge(records.excess, "none");
}

/** Keeps the revisions that `work` reads from being compacted while it yields. */
export function* pinned<T>(store: Store, txn: TxnRequest, work: Sliced<T>): Sliced<T | EtcdError> {
  let slice = work.next();
  if (slice.done === true) return slice.value;
  const pin = store.pin(oldestRevisionOf(store, txn));
  try {
    while (slice.done !== true) {
      yield slice.value;
      if (pin.isCompacted) return errors.Compacted;
      slice = work.next();
    }
    return slice.value;
  } finally {
    pin.release();
  }
}

function oldestRevisionOf(store: Store, txn: TxnRequest): number {
  let oldest = store.currentRevision;
  for (const operation of [...txn.success, ...txn.failure]) {
    if (operation.kind === "txn") oldest = Math.min(oldest, oldestRevisionOf(store, operation.txn));
    const revision = operation.kind === "range" ? operation.range.revision : 0;
    if (revision > 0 && revision >= store.compactRevision) oldest = Math.min(oldest, revision);
  }
  return oldest;
}
