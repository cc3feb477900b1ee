/**
 * Estimates the bytes that a request may add to the store, for the quota check and the NOSPACE
 * alarm (QU-03, MA-02), and whether it may be slow to apply. Pure, so all members agree.
 */
import type { PutRequest, RaftOperation, RequestOp, TxnRequest } from "#wire";
import { FEATURE_OF_KIND } from "./stored-features.ts";

/** The estimated bytes that a key-value pair takes in addition to its key and value. */
const PUT_OVERHEAD_BYTES = 256;

export function costOfPut(put: PutRequest): number {
  return PUT_OVERHEAD_BYTES + put.key.length + put.value.length;
}

/** The cost of the more expensive branch, including nested transactions. Only puts have a cost. */
export function costOfTxn(txn: TxnRequest): number {
  return Math.max(costOfBranch(txn.success), costOfBranch(txn.failure));
}

function costOfBranch(operations: readonly RequestOp[]): number {
  let cost = 0;
  for (const operation of operations) {
    if (operation.kind === "put") cost += costOfPut(operation.put);
    else if (operation.kind === "txn") cost += costOfTxn(operation.txn);
  }
  return cost;
}

export function costOfOperation(operation: RaftOperation): number {
  switch (operation.kind) {
    case "put":
      return costOfPut(operation.put);
    case "txn":
      return costOfTxn(operation.txn);
    default:
      return FEATURE_OF_KIND.get(operation.kind)?.entries.cost(operation) ?? 0;
  }
}

/** Whether the operation can delete an unbounded number of keys, and so take seconds to apply. */
export function deletesMany(operation: RaftOperation | RequestOp): boolean {
  switch (operation.kind) {
    case "leaseRevoke":
      return true;
    case "deleteRange":
      return operation.deleteRange.rangeEnd !== "";
    case "txn":
      return operation.txn.success.some(deletesMany) || operation.txn.failure.some(deletesMany);
    default:
      return false;
  }
}

const BOOKKEEPING: ReadonlySet<RaftOperation["kind"]> = new Set([
  "alarm",
  "clusterVersionSet",
  "downgradeInfoSet",
  "leaseCheckpoint",
  "memberAttributesSet",
]);

/**
 * Whether the operation may change user data. The cluster's bookkeeping entries do not: they change
 * no key, lease, user or role.
 */
export function mayChangeData({ kind }: RaftOperation): boolean {
  return !BOOKKEEPING.has(kind);
}
