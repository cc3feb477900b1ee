/** The handler of an administrative method that must see the cluster's current state. */
import type { Caller } from "#auth";
import type { Method, ServerStream } from "#grpc";
import { promised } from "#member";
import { deny } from "./access.ts";
import { attemptAsync, proposerOf, type RpcContext } from "./context.ts";

/** A unary method that runs `respond` on the current state, in which the caller must be root. */
export function rootMethod(
  context: RpcContext,
  respond: (request: Buffer, caller: Caller) => Buffer | Promise<Buffer>,
): Method {
  const { member } = context;
  const handle = (call: ServerStream, request: Buffer): void =>
    attemptAsync(context, call, async () => {
      await promised<void>((waiter) => member.readIndex(waiter, call));
      const caller = proposerOf(context, call);
      deny(member.auth.authorizer.checkRoot(caller));
      call.respond(await respond(request, caller));
    });
  return { kind: "unary", handle };
}
