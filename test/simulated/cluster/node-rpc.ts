/** The RPC layer of a simulated member, which shows the harness each call forwarded to it. */
import type { ServerStream } from "#grpc";
import type { PeerInfo } from "#io";
import { openRpc, type Rpc } from "#rpc";
import type { RpcOptions } from "../../../src/api/rpc/options.ts";
import { ForwardedCall } from "../../../src/api/rpc/failover/protocol.ts";

const FLAGS = { txnOpsMax: 128, serverVersion: "3.7.1" };

/** A simulated certificate is named by its client's host. Empty if the client has none. */
export function certificateOf({ address, certificateCommonName }: PeerInfo): string {
  return certificateCommonName === undefined ? "" : address.split(":")[0]!;
}

/** The options of a member with --client-cert-auth, whose revocation list is `revoked`. */
export function checkingCertificates(revoked: ReadonlySet<string>) {
  const refusalOf = (chain: string) => (revoked.has(chain) ? "it is revoked" : undefined);
  return { trustsCertificates: true, certificates: { chainOf: certificateOf, refusalOf } };
}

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
