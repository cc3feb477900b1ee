/** A simulated client that takes the members in turn, and retries as etcd's Go client. */
import { Code, errors } from "#errors";
import { LocalCall, wholeMessages } from "#grpc";
import { sleep } from "#io";
import { quorumSize } from "#quorum";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import type { RpcCaller } from "./rpc-caller.ts";

const ATTEMPTS_MAX = 100;
const PAUSE_MS = 25;
const METADATA = [{ name: "client-api-version", value: "3.7" }];

export interface ReopenedStream {
  readonly messages: Buffer[];
  /** The members that it was opened on, in order. */
  readonly hosts: string[];
}

export class GoClient {
  /** Attempts that a member sent on. */
  sentOn = 0;
  readonly #cluster: SimulatedCluster;
  readonly #caller: RpcCaller;
  readonly #endpoints: readonly ClusterNode[];
  #turn = 0;

  constructor(cluster: SimulatedCluster, caller: RpcCaller, endpoints: readonly ClusterNode[]) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#endpoints = endpoints;
  }

  /** Resolves to "ok" or the last error. Every call is treated as a write. */
  async call(path: string, request: Buffer, timeoutMs = 5_000): Promise<string> {
    const cluster = this.#cluster;
    const endMs = cluster.nowMs + timeoutMs;
    const quorum = quorumSize(this.#endpoints.length);
    for (let attempt = 1; ; attempt += 1) {
      const leftMs = endMs - cluster.nowMs;
      if (leftMs <= 0) return errors.DeadlineExceeded.message;
      const node = this.#next();
      const origin = { metadata: METADATA, deadlineMs: node.process.monotonicMs() + leftMs };
      const outcome = await this.#caller.call(node, path, request, leftMs, origin);
      if ("response" in outcome) return "ok";
      const { error } = outcome;
      if (error === errors.NoConnection.message) this.sentOn += 1;
      else if (error !== errors.DeadlineExceeded.message) return error;
      if (attempt === ATTEMPTS_MAX) return error;
      if (attempt % quorum === 0) await sleep(cluster.time, PAUSE_MS);
    }
  }

  /** Opens a stream and sends `request`, and does so again whenever it ends with Unavailable. */
  stream(path: string, request: Buffer): ReopenedStream {
    const stream: ReopenedStream = { messages: [], hosts: [] };
    const peer = { address: "client", isTls: false };
    const origin = { peer, metadata: METADATA, deadlineMs: Number.POSITIVE_INFINITY };
    const open = (): void => {
      const node = this.#next();
      const method = this.#caller.methodsOf(node).get(path);
      if (method === undefined) throw new Error(`there is no method ${path}`);
      const receiver = wholeMessages(
        (message) => stream.messages.push(message) > 0,
        (code) => void (code === Code.UNAVAILABLE && this.#cluster.time.after(PAUSE_MS, open)),
      );
      const call = new LocalCall({ path, method }, origin, receiver);
      stream.hosts.push(node.host);
      call.start();
      call.request(request);
    };
    open();
    return stream;
  }

  #next(): ClusterNode {
    const connected = this.#endpoints.filter(({ member }) => member !== undefined);
    return connected[this.#turn++ % connected.length] as ClusterNode;
  }
}
