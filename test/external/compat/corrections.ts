/** Recognizes the requests that etcd answers wrongly and Holdfast does not. */
import type * as m from "../../support/harness/messages.ts";
import type { Part } from "../../support/harness/proto.ts";

type Txn = Part<m.TxnRequest>;
type Op = Part<m.RequestOp>;

const OPERANDS = ["version", "createRevision", "modRevision", "value", "lease"] as const;

/** The checklist ID of a correction that decides whether the transaction is refused, if any. */
export function correctedRefusal(txn: Txn): string | undefined {
  const all = transactionsIn(txn);
  if (all.some(({ compare = [] }) => compare.some(isUnclear))) return "TX-08";
  if (all.flatMap(opsOf).some(({ range }) => (range?.revision ?? 0n) < 0n)) return "TX-11";
  const branches = all.flatMap(({ success = [], failure = [] }) => [success, failure]);
  return branches.some(putsThenDeletes) ? "TX-04" : undefined;
}

/** Whether the transaction may write on only one of the two servers. */
export function changesOutcome(txn: Txn): boolean {
  const ops = transactionsIn(txn).flatMap(opsOf);
  return ops.some((op) => op.put ?? op.deleteRange) && correctedRefusal(txn) !== undefined;
}

/** Whether etcd would apply the limit of a range before its sort. */
export function sortsAfterLimit(request: Txn & Part<m.RangeRequest>): boolean {
  const ranges = transactionsIn(request).flatMap((txn) => opsOf(txn).map(({ range }) => range));
  return [request, ...ranges].some((one) => one?.sortTarget && !one.sortOrder && one.limit! > 0n);
}

function isUnclear(compare: Part<m.Compare>): boolean {
  const { target = 0, result = 0 } = compare;
  if (target >= OPERANDS.length || result > 3) return true;
  return OPERANDS.some((name, at) => {
    const operand = compare[name] ?? 0n;
    return (
      at !== target &&
      (typeof operand === "bigint" ? operand !== 0n : !/^0*$/.test(String(operand)))
    );
  });
}

/** Whether a nested transaction puts a key that a later one deletes. */
function putsThenDeletes(branch: readonly Op[]): boolean {
  const parts = branch.map(({ txn = {} }) => transactionsIn(txn).flatMap(opsOf));
  return parts.some((part, at) => {
    const later = parts.slice(at + 1).flat();
    return part.some(({ put }) => put && later.some((op) => deletes(op, put.key!)));
  });
}

function deletes({ deleteRange }: Op, key: Buffer): boolean {
  if (deleteRange === undefined) return false;
  const { key: lo, rangeEnd: hi } = deleteRange as m.DeleteRangeRequest;
  return hi.length === 0 ? key.equals(lo) : key.compare(lo) >= 0 && key.compare(hi) < 0;
}

function transactionsIn(txn: Txn): Txn[] {
  return [txn, ...opsOf(txn).flatMap((op) => (op.txn === undefined ? [] : transactionsIn(op.txn)))];
}

function opsOf({ success = [], failure = [] }: Txn): Op[] {
  return [...success, ...failure];
}
