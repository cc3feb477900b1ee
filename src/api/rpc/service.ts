/** Types for declaring a gRPC service, with the kind, handler and policy of each method. */
import type { Caller } from "#auth";
import type { ServerStream } from "#grpc";
import { promised } from "#member";
import type { Presence } from "#scheduler";
import { deny } from "./access.ts";
import { afterReadIndex, attempt, proposerOf, type RpcContext } from "./context.ts";
import type { ENDLESS_STREAM, Policy } from "./policy.ts";

export type Declaration = Policy &
  (
    | { readonly kind: "unary" | "server_stream"; readonly handle: Handler }
    | (Pick<typeof ENDLESS_STREAM, "kind" | "isRateLimited" | "isScheduled" | "duration"> & {
        readonly handle: StreamHandler;
      })
  );

/** The handler owns `request`. An exception that it throws fails only its call. */
export type Handler = (context: RpcContext, call: ServerStream, request: Buffer) => void;
type StreamHandler = (context: RpcContext, call: ServerStream) => void;

export interface Service {
  /** The service's name as in proto/, including its package: "etcdserverpb.KV". */
  readonly name: string;
  readonly methods: Readonly<Record<string, Declaration>>;
}

/**
 * Wraps the handler of a call that changes the cluster, so that it runs only if the caller is root
 * after a ReadIndex round. The entries of such calls are not authorized when they are applied, and
 * this member may not have applied the latest users and roles, or even `auth enable`.
 */
export function confirmingRoot(handle: Handler): Handler {
  return (context, call, request) =>
    afterReadIndex(context, call, () => {
      context.access.requireRoot(call);
      if (!call.isOver) handle(context, call, request);
    });
}

/** Makes a unary handler that waits for a ReadIndex round, requires root, and calls `respond`. */
export function asRoot(
  respond: (
    context: RpcContext,
    request: Buffer,
    caller: Caller,
    call: Presence,
  ) => Buffer | Promise<Buffer>,
): Handler {
  return (context, call, request) =>
    attempt(context, call, async () => {
      const { member } = context;
      await promised<void>((waiter) => member.readIndex(waiter, call));
      const caller = proposerOf(context, call);
      deny(member.auth.authorizer.checkRoot(caller));
      call.respond(await respond(context, request, caller, call));
    });
}
