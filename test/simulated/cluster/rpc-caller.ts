/** Unary gRPC calls to the members of a simulated cluster, through the shipped handlers. */
import { Code } from "#errors";
import { type CallOrigin, LocalCall, type MethodTable, wholeMessages } from "#grpc";
import type { Logger } from "#io";
import { openRpc } from "#rpc";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterMember, ClusterNode } from "./node.ts";

export type RpcOutcome = { readonly response: Buffer } | { readonly error: string };

const CALLER = {
  peer: { address: "client", isTls: false },
  metadata: [],
  deadlineMs: Number.POSITIVE_INFINITY,
};

export class RpcCaller {
  readonly #cluster: SimulatedCluster;
  readonly #tables = new WeakMap<ClusterMember, MethodTable>();

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /**
   * One attempt, canceled after `timeoutMs`. A paused member gets the request and the cancellation
   * when it resumes, in that order, as it would from a socket.
   */
  call(
    node: ClusterNode,
    path: string,
    request: Buffer,
    timeoutMs: number,
    origin: Partial<CallOrigin> = {},
  ): Promise<RpcOutcome> {
    const { process } = node;
    const method = this.methodsOf(node).get(path);
    if (method === undefined) throw new Error(`there is no method ${path}`);
    return new Promise((resolve) => {
      const end = (outcome: RpcOutcome): void => {
        timer.cancel();
        forget();
        resolve(outcome);
      };
      const onMessage = (response: Buffer): boolean => {
        end({ response });
        return true;
      };
      const onStatus = (code: Code, error: string): void => {
        if (code !== Code.OK) end({ error });
      };
      const call = new LocalCall(
        { path, method },
        { ...CALLER, ...origin },
        wholeMessages(onMessage, onStatus),
      );
      const timer = this.#cluster.time.after(timeoutMs, () => {
        end({ error: "no response in time" });
        process.enter(() => call.cancel());
      });
      const forget = process.onEnd(() => end({ error: "the process is gone" }));
      process.enter(() => call.request(request));
    });
  }

  methodsOf({ host, process, running: member }: ClusterNode): MethodTable {
    const known = this.#tables.get(member);
    if (known !== undefined) return known;
    const cluster = this.#cluster;
    const note = (message: string): void => cluster.note(`${host} rpc: ${message}`);
    const logger: Logger = {
      debug: () => undefined,
      info: note,
      warn: note,
      error: note,
      isEnabled: () => false,
      child: () => logger,
    };
    const { methods } = openRpc({
      ...cluster.settings,
      member,
      clock: process,
      timers: process,
      logger,
      txnOpsMax: 128,
      serverVersion: "3.7.1",
      trustsCertificates: false,
    });
    this.#tables.set(member, methods);
    return methods;
  }
}
