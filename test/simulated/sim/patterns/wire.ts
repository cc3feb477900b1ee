/**
 * Connections from the client library to the simulated members, through the shipped HTTP/2 and gRPC
 * code on both sides. Like TCP they keep bytes in order, and they can stall, break, or deliver a
 * request long after its client has given up.
 */
import type { Prng } from "#base";
import { Code } from "#errors";
import { fakeLogger, type SimulatedProcess } from "#fakes";
import { GrpcServer, type Method } from "#grpc";
import type { Connection, ConnectionEvents } from "#io";
import { decodeLeaseGrantRequest } from "#wire";
import type { ClientSeams } from "../../../../src/clients/client/client.ts";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { ClusterMember, ClusterNode } from "../../cluster/node.ts";
import { RpcCaller } from "../../cluster/rpc-caller.ts";

const LATENCY_MAX_MS = 3;
const STALL_MAX_MS = 8_000;

/** One end of a connection. */
class End implements Connection {
  readonly peer = { address: "10.0.0.1:1", isTls: false };
  readonly bufferedBytes = 0;
  events: ConnectionEvents = { onData() {}, onDrain() {}, onClose() {} };
  other: End = this;
  isClosed = false;
  /** Nothing that this end writes from now on arrives earlier. */
  stalledUntilMs = 0;
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #process: SimulatedProcess;
  #held: Buffer[] | undefined = undefined;

  constructor(cluster: SimulatedCluster, prng: Prng, process: SimulatedProcess) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#process = process;
  }

  start(): void {}

  write(bytes: Uint8Array): boolean {
    const copy = Buffer.from(bytes);
    if (!this.isClosed) this.#send(() => this.other.#receive(copy));
    return true;
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const chunk of held) this.#receive(chunk);
  }

  end(): void {
    this.destroy();
  }

  /** The other end still gets what was written before. */
  destroy(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#send(() => this.other.destroy());
    this.#process.soon(() => this.events.onClose());
  }

  #send(arrive: () => void): void {
    const { time, nowMs } = this.#cluster;
    const latencyMs = (1 + this.#prng.below(10 * LATENCY_MAX_MS)) / 10;
    this.stalledUntilMs = Math.max(this.stalledUntilMs + latencyMs / 10, nowMs + latencyMs);
    time.after(this.stalledUntilMs - nowMs, () => this.other.#process.enter(arrive));
  }

  #receive(chunk: Buffer): void {
    if (this.isClosed) return;
    if (this.#held === undefined) this.events.onData(chunk);
    else this.#held.push(chunk);
  }
}

export class Wire {
  /** How often the members were asked to grant each lease whose ID the client chose. */
  readonly grants = new Map<bigint, number>();
  /** When the last stall ends. */
  quietFromMs = 0;
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #rpc: RpcCaller;
  readonly #cancelsAtDeadline: boolean;
  readonly #servers = new WeakMap<ClusterMember, GrpcServer>();
  #clientEnds: End[] = [];

  /** With `cancelsAtDeadline`, members cancel a call at its deadline, as etcd does. */
  constructor(cluster: SimulatedCluster, prng: Prng, cancelsAtDeadline: boolean) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#rpc = new RpcCaller(cluster);
    this.#cancelsAtDeadline = cancelsAtDeadline;
  }

  seamsOf(process: SimulatedProcess): ClientSeams {
    return {
      clock: process,
      timers: process,
      backgroundTimers: process,
      entropy: { bytes: (count) => this.#prng.bytes(count) },
      open: (endpoint) => {
        const node = this.#cluster.live.find(({ clientUrls }) => clientUrls.includes(endpoint));
        if (node === undefined) return Promise.reject(new Error("ECONNREFUSED"));
        return Promise.resolve(this.#connect(process, node));
      },
    };
  }

  /** Delays the requests or the responses of one connection, and may break it meanwhile. */
  disturb(): void {
    const prng = this.#prng;
    const { time, nowMs } = this.#cluster;
    this.#clientEnds = this.#clientEnds.filter(({ isClosed }) => !isClosed);
    if (this.#clientEnds.length === 0) return;
    const client = prng.pick(this.#clientEnds);
    const [what, end] = prng.pick([
      ["requests", client],
      ["responses", client.other],
    ] as const);
    const lengthMs = 1 + prng.below(prng.pick([500, STALL_MAX_MS]));
    this.#cluster.note(`a client's ${what} stall for ${lengthMs} ms`);
    end.stalledUntilMs = Math.max(end.stalledUntilMs, nowMs + lengthMs);
    this.quietFromMs = Math.max(this.quietFromMs, end.stalledUntilMs);
    if (prng.chance(0.5)) time.after(prng.below(lengthMs), () => client.destroy());
  }

  #connect(process: SimulatedProcess, node: ClusterNode): End {
    const [client, served] = [process, node.process].map(
      (owner) => new End(this.#cluster, this.#prng, owner),
    ) as [End, End];
    client.other = served;
    served.other = client;
    this.#clientEnds.push(client);
    const server = this.#serverOf(node);
    node.process.enter(() => server.serve(served));
    // A host that loses power closes nothing, so only a keepalive ping finds that out.
    if (this.#prng.chance(0.8)) node.process.onEnd(() => served.destroy());
    return client;
  }

  #serverOf(node: ClusterNode): GrpcServer {
    const { process, running: member } = node;
    let server = this.#servers.get(member);
    if (server !== undefined) return server;
    const methods = new Map<string, Method>();
    for (const [path, method] of this.#rpc.methodsOf(node)) {
      methods.set(path, this.#observed(path, method, process));
    }
    server = new GrpcServer({ methods, clock: process, timers: process, logger: fakeLogger() });
    this.#servers.set(member, server);
    return server;
  }

  #observed(path: string, method: Method, process: SimulatedProcess): Method {
    if (method.kind !== "unary") return method;
    return {
      ...method,
      handle: (call, request) => {
        if (path.endsWith("/LeaseGrant")) {
          const { id } = decodeLeaseGrantRequest(request);
          this.grants.set(id, (this.grants.get(id) ?? 0) + 1);
        }
        if (this.#cancelsAtDeadline && Number.isFinite(call.deadlineMs)) {
          const leftMs = call.deadlineMs - process.monotonicMs();
          const timer = process.after(leftMs, () => call.fail(Code.CANCELLED, "context canceled"));
          call.atEnd(() => timer.cancel());
        }
        method.handle(call, request);
      },
    };
  }
}
