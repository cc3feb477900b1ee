/**
 * Proposes a client's write only if the caller may access its keys. Permissions are checked again
 * when the entry is applied. This early check keeps an unauthorized caller from growing the log or
 * probing the quota. A write whose response would be too large is refused here too, because every
 * member must apply it once it is committed.
 */
import { type ApplyResponse, type ResponseCheck, responseTooLarge } from "#apply";
import { SlicedTask } from "#base";
import type { ServerStream } from "#grpc";
import type { Waiter } from "#member";
import type { RequestOp } from "#wire";
import { afterReadIndex, proposerOf, type RpcContext } from "./context.ts";
import { uninvertRanges } from "./inverted-ranges.ts";
import { failCall } from "./status.ts";
import { drive, type Read } from "./turns.ts";
import { finished } from "./whole-responses.ts";

type Write = Extract<RequestOp, { kind: "put" | "deleteRange" | "txn" }>;

export function proposeWrite(
  context: RpcContext,
  call: ServerStream,
  write: Write,
  waiter: Waiter<ApplyResponse>,
): void {
  const { member } = context;
  uninvertRanges(write);
  const caller = proposerOf(context, call);
  if (member.auth.authorizer.checkKeys(caller, write) !== undefined) {
    return proposeOnceCurrent(context, call, write, waiter);
  }
  if (write.kind === "put") return member.propose(write, waiter, caller, call);
  afterCheck(context, call, write, (excess) => {
    if (excess === undefined) member.propose(write, waiter, caller, call);
    else proposeOnceCurrent(context, call, write, waiter);
  });
}

/**
 * The write would be refused, but an entry that this member has not applied yet may have granted
 * the permission, or deleted the keys. Catches up with a ReadIndex round, and checks again.
 */
function proposeOnceCurrent(
  context: RpcContext,
  call: ServerStream,
  write: Write,
  waiter: Waiter<ApplyResponse>,
): void {
  afterReadIndex(context, call, () => {
    const permitted = proposerOf(context, call, context.access.requireWrite(call, write));
    afterCheck(context, call, write, (excess) => {
      if (excess === undefined) context.member.propose(write, waiter, permitted, call);
      else failCall(call, responseTooLarge(excess, "refused"));
    });
  });
}

/** Passes the limit that the response would exceed to `next`: at once, unless that takes long. */
function afterCheck(
  context: RpcContext,
  call: ServerStream,
  write: Write,
  next: (excess: string | undefined) => void,
): void {
  // If the store cannot be read, the proposal gets its own result.
  const take = (check: ResponseCheck): void => next("excess" in check ? check.excess : undefined);
  const started = context.member.kv.checkResponse(write);
  if (started instanceof SlicedTask) drive(context, call, finishCheck(started, take));
  else take(started);
}

function* finishCheck(task: SlicedTask<ResponseCheck>, take: (check: ResponseCheck) => void): Read {
  take(yield* finished(task, () => false));
}
