/**
 * Measures the response to a write before it is proposed, against the current state. The records
 * that the write itself would store are left out, so the result errs only toward "fits".
 */
import { type Key, type Sliced, SlicedTask, WorkBudget } from "#base";
import type { EtcdError } from "#errors";
import type { Store } from "#mvcc";
import { emptyRangeRequest, type RangeRequest, type RequestOp, type TxnRequest } from "#wire";
import { pinned } from "./read-txn.ts";
import { ResponseRecords } from "./response-records.ts";
import type { ApplySettings } from "./settings.ts";
import { checkRange, decide, operationsOn, viewOf } from "./txn.ts";

/** The limit that the response would exceed, if any, or the reason why it was not measured. */
export type ResponseCheck = { readonly excess: string | undefined } | EtcdError;

const FITS = { excess: undefined };

/**
 * For a large response, returns a task that does the rest in steps. A write that returns only a few
 * records of at most about `recordBytesMax` is not measured, and reads nothing.
 */
export function startResponseCheck(
  store: Store,
  write: RequestOp,
  settings: ApplySettings,
  recordBytesMax: number,
): ResponseCheck | SlicedTask<ResponseCheck> {
  const records = recordsAtMost(write);
  if (records * recordBytesMax <= settings.bytesMax && records <= settings.recordsMax) return FITS;
  const txn = write.kind === "txn" ? write.txn : { compare: [], success: [write], failure: [] };
  return SlicedTask.start(pinned(store, txn, measure(store, txn, settings)));
}

function recordsAtMost(operation: RequestOp): number {
  switch (operation.kind) {
    case "put":
      return operation.put.prevKv ? 1 : 0;
    case "deleteRange":
      if (!operation.deleteRange.prevKv) return 0;
      return operation.deleteRange.rangeEnd === "" ? 1 : Infinity;
    case "range": {
      const { countOnly, rangeEnd, limit } = operation.range;
      if (countOnly) return 0;
      if (rangeEnd === "") return 1;
      return limit > 0 ? limit : Infinity;
    }
    case "txn":
      return Math.max(recordsOfAll(operation.txn.success), recordsOfAll(operation.txn.failure));
    default:
      return 0;
  }
}

function recordsOfAll(operations: readonly RequestOp[]): number {
  let records = 0;
  for (const operation of operations) records += recordsAtMost(operation);
  return records;
}

function* measure(store: Store, txn: TxnRequest, settings: ApplySettings): Sliced<ResponseCheck> {
  const view = viewOf(store);
  const revisions = { currentRevision: view.revision, compactRevision: store.compactRevision };
  const budget = new WorkBudget(settings.sliceUnits);
  const path: boolean[] = [];
  yield* decide(path, view, txn, budget);
  const records = new ResponseRecords(settings, budget);
  // Later operations no longer see the present records of these keys.
  const writtenKeys = new Set<Key>();
  const deletedRanges: Pick<RangeRequest, "key" | "rangeEnd">[] = [];
  const isWritten = (key: Key): boolean =>
    writtenKeys.has(key) ||
    deletedRanges.some((one) => key >= one.key && (one.rangeEnd === "\0" || key < one.rangeEnd));
  for (const operation of operationsOn(txn, path)) {
    if (operation.kind === "range") {
      const refusal = checkRange(revisions, operation.range);
      if (refusal !== undefined) return refusal;
      const isPast = operation.range.revision > 0;
      yield* records.range(view, operation.range, isPast ? undefined : isWritten);
    } else if (operation.kind === "put" || operation.kind === "deleteRange") {
      const { key, rangeEnd, prevKv } =
        operation.kind === "put" ? { ...operation.put, rangeEnd: "" } : operation.deleteRange;
      if (prevKv) yield* records.range(view, { ...emptyRangeRequest(), key, rangeEnd }, isWritten);
      if (rangeEnd === "") writtenKeys.add(key);
      else deletedRanges.push({ key, rangeEnd });
    }
  }
  yield* records.measure();
  return { excess: records.excess };
}
