/** A gRPC service: for each method its kind, its handler and its whole policy. */
import type { ServerStream } from "#grpc";
import type { RpcContext } from "./context.ts";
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
  /** As in proto/, with the package: "etcdserverpb.KV". */
  readonly name: string;
  readonly methods: Readonly<Record<string, Declaration>>;
}
