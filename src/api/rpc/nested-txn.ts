/**
 * Handles transactions that contain only empty nested transactions. They are valid, and are
 * answered without a proposal.
 */
import type { RequestOp, TxnRequest, TxnResponse } from "#wire";

export function namesKey({ compare, success, failure }: TxnRequest): boolean {
  const hasKey = (op: RequestOp): boolean => op.kind !== "txn" || namesKey(op.txn);
  return compare.length > 0 || success.some(hasKey) || failure.some(hasKey);
}

/** The response to a transaction that contains nothing but empty nested transactions. */
export function emptyResponseTo({ success }: TxnRequest): TxnResponse {
  const responses = success.flatMap((op) =>
    op.kind === "txn" ? [{ kind: op.kind, txn: emptyResponseTo(op.txn) }] : [],
  );
  return { revision: 0, succeeded: true, responses };
}
