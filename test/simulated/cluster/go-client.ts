/**
 * A simulated client that takes the members in turn. It reconnects and retries as gRPC does, and
 * above that as etcd's Go client.
 */
import { Code, errors } from "#errors";
import { type CallConnection, type CallOrigin, LocalCall, wholeMessages } from "#grpc";
import { sleep } from "#io";
import { quorumSize } from "#quorum";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import type { RpcCaller } from "./rpc-caller.ts";

const PAUSE_MS = 25;
const REFUSED = "REFUSED_STREAM";
const LATE = "no response in time";
let clients = 0;

export interface GoClientOptions {
  /** Go's `MaxUnaryRetries`. */
  readonly attemptsMax?: number;
  /** Bare gRPC: it does not say that it is etcd's client, and makes one attempt. */
  readonly isBare?: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly peer?: Partial<CallOrigin["peer"]>;
}

export interface ReopenedStream {
  readonly messages: Buffer[];
  /** The members that it was opened on, in order. */
  readonly hosts: string[];
  send(request: Buffer): void;
}

export class GoClient {
  /** Attempts that a member refused, for them to be repeated. */
  redirected = 0;
  /** The latest response to a call. */
  response: Buffer = Buffer.alloc(0);
  readonly #cluster: SimulatedCluster;
  readonly #caller: RpcCaller;
  readonly #endpoints: readonly ClusterNode[];
  readonly #attemptsMax: number;
  readonly #origin: Pick<CallOrigin, "metadata" | "peer">;
  readonly #connections = new Map<ClusterNode, CallConnection>();
  #turn = 0;

  constructor(
    cluster: SimulatedCluster,
    caller: RpcCaller,
    endpoints: readonly ClusterNode[],
    { isBare = false, attemptsMax = isBare ? 1 : 100, metadata, peer }: GoClientOptions = {},
  ) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#endpoints = endpoints;
    this.#attemptsMax = attemptsMax;
    const fields = {
      "user-agent": "grpc-go/1.70.0",
      ...(!isBare && { "client-api-version": "3.7" }),
      ...metadata,
    };
    this.#origin = {
      peer: { address: `client-${clients++}:1`, isTls: false, ...peer },
      metadata: Object.entries(fields).map(([name, value]) => ({ name, value })),
    };
    for (const node of endpoints) this.#connect(node, 0);
  }

  /** Resolves to "ok" or the last error. */
  async call(path: string, request: Buffer, timeoutMs = 5_000): Promise<string> {
    const endMs = this.#cluster.nowMs + timeoutMs;
    const quorum = quorumSize(this.#endpoints.length);
    const repeated = [errors.NoConnection.message, errors.DeadlineExceeded.message];
    for (let attempt = 1; ; attempt += 1) {
      let [code, text] = await this.#attempt(path, request, endMs);
      if (text === REFUSED) [code, text] = await this.#attempt(path, request, endMs);
      if (code === Code.OK) return "ok";
      const isSafe =
        repeated.includes(text) || (path.endsWith("/Range") && code === Code.UNAVAILABLE);
      if (!isSafe || attempt === this.#attemptsMax) return text;
      if (attempt % quorum === 0) await sleep(this.#cluster.time, PAUSE_MS);
    }
  }

  async #attempt(path: string, request: Buffer, endMs: number): Promise<[Code, string]> {
    const { time } = this.#cluster;
    let node: ClusterNode | undefined;
    while ((node = this.#next()) === undefined) await sleep(time, 5);
    const leftMs = endMs - this.#cluster.nowMs;
    if (leftMs <= 0) return [Code.CANCELLED, LATE];
    const { promise, resolve } = Promise.withResolvers<[Code, string]>();
    const onMessage = (message: Buffer): boolean => Boolean((this.response = message));
    const call = this.#open(node, path, leftMs, onMessage, (code, text) => {
      if (text === REFUSED || text === errors.NoConnection.message) this.redirected += 1;
      timer.cancel();
      resolve([code, text]);
    });
    const timer = time.after(leftMs, () => call.fail(Code.CANCELLED, LATE));
    call.request(request);
    return promise;
  }

  /** Opens a stream and sends `request`, and does so again whenever it ends with Unavailable. */
  stream(path: string, request: Buffer): ReopenedStream {
    let call: LocalCall;
    let unsent: Buffer[] = [];
    const flush = (): void => {
      while (!call.isPaused && unsent.length > 0) call.request(unsent.shift() as Buffer);
    };
    const send = (bytes: Buffer): void => {
      unsent.push(bytes);
      flush();
    };
    const stream: ReopenedStream = { messages: [], hosts: [], send };
    const later = (): void => void this.#cluster.time.after(PAUSE_MS, open);
    const open = (): void => {
      const node = this.#next();
      if (node === undefined) return later();
      stream.hosts.push(node.host);
      call = this.#open(
        node,
        path,
        Number.POSITIVE_INFINITY,
        (message) => stream.messages.push(message) > 0,
        (code, text) =>
          void (code === Code.UNAVAILABLE && text !== errors.NoLeader.message && later()),
      );
      call.onResume = flush;
      unsent = [];
      send(request);
    };
    open();
    return stream;
  }

  #open(
    node: ClusterNode,
    path: string,
    timeoutMs: number,
    ...receiver: Parameters<typeof wholeMessages>
  ): LocalCall {
    const method = this.#caller.methodsOf(node).get(path);
    if (method === undefined) throw new Error(`there is no method ${path}`);
    const startMs = node.process.monotonicMs();
    const connection = this.#connections.get(node);
    const origin = { ...this.#origin, connection, deadlineMs: startMs + timeoutMs };
    const call = new LocalCall({ path, method }, origin, wholeMessages(...receiver));
    Object.assign(call, { startMs, refuse: () => call.fail(Code.UNAVAILABLE, REFUSED) });
    call.start();
    return call;
  }

  #connect(node: ClusterNode, delayMs: number): void {
    const connection: CallConnection = {
      readyMs: node.process.monotonicMs() + delayMs,
      goAway: (ms) => void (this.#connections.get(node) === connection && this.#connect(node, ms)),
    };
    this.#connections.set(node, connection);
  }

  #next(): ClusterNode | undefined {
    const ready = this.#endpoints.filter(
      (node) =>
        node.member !== undefined &&
        (this.#connections.get(node)?.readyMs ?? 0) <= node.process.monotonicMs(),
    );
    return ready[this.#turn++ % ready.length];
  }
}
