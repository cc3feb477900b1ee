/** Unary gRPC calls to the members of a simulated cluster, through the shipped handlers. */
import type { CallOrigin, MethodTable } from "#grpc";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { NodeCall } from "./node-call.ts";

export type RpcOutcome = { readonly response: Buffer } | { readonly error: string };

export class RpcCaller {
  readonly #cluster: SimulatedCluster;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** One attempt, canceled after `timeoutMs`. A stream is canceled after its first response. */
  call(
    node: ClusterNode,
    path: string,
    request: Buffer,
    timeoutMs: number,
    origin: Partial<CallOrigin> = {},
  ): Promise<RpcOutcome> {
    return new Promise((resolve) => {
      const end = (outcome: RpcOutcome): true => {
        timer.cancel();
        call.cancel();
        resolve(outcome);
        return true;
      };
      const call = new NodeCall(node, path, origin, {
        onMessage: (response) => end({ response }),
        onEnd: (error) => end({ error }),
      });
      const timer = this.#cluster.time.after(timeoutMs, () =>
        end({ error: "no response in time" }),
      );
      call.send(request);
    });
  }

  methodsOf({ rpc }: ClusterNode): MethodTable {
    return rpc.methods;
  }
}
