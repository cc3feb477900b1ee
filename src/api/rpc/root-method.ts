/** The handler of an administrative method that must see the cluster's current state. */
import type { Caller } from "#auth";
import { promised } from "#member";
import { deny } from "./access.ts";
import { attempt, proposerOf, type RpcContext } from "./context.ts";
import type { Handler } from "./service.ts";

/** A unary handler that runs `respond` on the current state, in which the caller must be root. */
export function asRoot(
  respond: (context: RpcContext, request: Buffer, caller: Caller) => Buffer | Promise<Buffer>,
): Handler {
  return (context, call, request) =>
    attempt(context, call, async () => {
      const { member } = context;
      await promised<void>((waiter) => member.readIndex(waiter, call));
      const caller = proposerOf(context, call);
      deny(member.auth.authorizer.checkRoot(caller));
      call.respond(await respond(context, request, caller));
    });
}
