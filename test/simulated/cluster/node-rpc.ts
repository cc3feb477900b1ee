/** The RPC layer of a simulated member, which shows the harness each call forwarded to it. */
import type { ServerStream } from "#grpc";
import { openRpc, type Rpc } from "#rpc";
import type { RpcOptions } from "../../../src/api/rpc/options.ts";
import { ForwardedCall } from "../../../src/api/rpc/failover/protocol.ts";

const FLAGS = { txnOpsMax: 128, serverVersion: "3.7.1", trustsCertificates: false };

export function openNodeRpc(
  options: Omit<RpcOptions, keyof typeof FLAGS>,
  onForwarded: (call: ServerStream) => void,
): Rpc {
  const rpc = openRpc({ ...options, ...FLAGS });
  for (const method of rpc.methods.values()) {
    const shipped = { ...method };
    const handle = (call: ServerStream, request: Buffer): void => {
      if (call instanceof ForwardedCall) onForwarded(call);
      shipped.handle(call, request);
    };
    // In place, since the server of forwarded calls has this table already.
    Object.assign(method, { handle });
  }
  return rpc;
}
