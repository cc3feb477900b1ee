/** Detects nested transactions that are valid but must not be proposed: empty or very deep ones. */
import { TXN_OPS_MAX } from "#base";
import { limitsTxnDepth, OLD_TXN_DEPTH_MAX } from "#io";
import type { RequestOp, TxnRequest, TxnResponse } from "#wire";
import type { RpcContext } from "./context.ts";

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

/**
 * Whether a member on an old release might refuse `txn` as too deep while the others apply it. With
 * the default `--max-txn-ops`, so deep a transaction cannot hold a write, and is harmless.
 */
export function isTooDeepForSomeMember(
  { member, txnOpsMax }: RpcContext,
  txn: TxnRequest,
): boolean {
  if (txnOpsMax <= TXN_OPS_MAX || !isDeeperThan(txn, OLD_TXN_DEPTH_MAX)) return false;
  return member.members().some(({ id }) => {
    if (id === member.id) return false;
    const release = member.negotiation.releaseOf(id);
    return release === undefined || limitsTxnDepth(release);
  });
}

function isDeeperThan({ success, failure }: TxnRequest, levels: number): boolean {
  const goesOn = (op: RequestOp): boolean => op.kind === "txn" && isDeeperThan(op.txn, levels - 1);
  return levels === 0 || success.some(goesOn) || failure.some(goesOn);
}
