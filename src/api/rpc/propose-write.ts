/**
 * Proposes a client's write only if the caller may access its keys. Permissions are checked again
 * when the entry is applied. This early check keeps an unauthorized caller from growing the log or
 * probing the quota.
 */
import type { ApplyResponse } from "#apply";
import type { ServerCall } from "#grpc";
import type { Waiter } from "#member";
import type { RequestOp } from "#wire";
import { afterReadIndex, proposerOf, type RpcContext } from "./context.ts";
import { uninvertRanges } from "./inverted-ranges.ts";

type Write = Extract<RequestOp, { kind: "put" | "deleteRange" | "txn" }>;

export function proposeWrite(
  context: RpcContext,
  call: ServerCall,
  write: Write,
  waiter: Waiter<ApplyResponse>,
): void {
  const { access, member } = context;
  uninvertRanges(write);
  const caller = proposerOf(context, call);
  if (member.auth.authorizer.checkKeys(caller, write) === undefined) {
    return member.propose(write, waiter, caller, call);
  }
  // Permission was denied, but it may have been granted by an entry that this member has not
  // applied yet. Catch up with a ReadIndex round, and check again.
  afterReadIndex(context, call, () => {
    const permitted = proposerOf(context, call, access.requireWrite(call, write));
    member.propose(write, waiter, permitted, call);
  });
}
