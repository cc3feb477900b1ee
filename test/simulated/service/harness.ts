/**
 * A whole member in one process, with a simulated disk, an in-memory store, manual time, and
 * Holdfast's gRPC client on an in-memory connection. It runs production code from the bytes of a
 * request to the bytes of the log and back.
 */
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import { assert, Prng } from "#base";
import type { Code } from "#errors";
import { ClientGroup, type ClientCall, type GrpcClient, GrpcServer } from "#grpc";
import { systemDigests } from "#host";
import { type MemberSettings, openMember, type RaftMember } from "#member";
import type { PeerNetwork } from "#peer-api";
import { openRpc, type Rpc } from "#rpc";
import type { Logger, ProcessMemory, Timers } from "#io";
import {
  plainHasher,
  connectionPair,
  ManualTime,
  type PairedConnection,
  SimulatedDisk,
} from "#fakes";
import {
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  type DeleteRangeRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  marshal,
  type PutRequest,
  type RangeRequest,
} from "#wire";
import { MEMBER_SETTINGS } from "../../support/fixtures/member-settings.ts";

const SILENT: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  isEnabled: () => false,
  child: () => SILENT,
};

const MEMBERS = [{ name: "default", peerUrls: ["http://localhost:2380"] }];

const refuse = () => Promise.reject(new Error("there is no other member"));
/** The network of a cluster of one. */
const NO_PEERS: PeerNetwork = {
  listen: () => undefined,
  add: () => undefined,
  update: () => undefined,
  remove: () => undefined,
  send: () => undefined,
  flush: () => undefined,
  sendSnapshot: (_message, source) => source.close(),
  isHoldfast: () => false,
  releaseOf: () => undefined,
  connectedSinceMs: () => undefined,
  versions: refuse,
  keepAlive: refuse,
  leaseTimes: refuse,
  promote: refuse,
  hashKv: refuse,
  close: () => Promise.resolve(),
};

/** A new cluster decides its version a moment after it has a leader. */
async function versionDecided(member: RaftMember, timers: Timers): Promise<void> {
  while (member.clusterVersion === undefined) {
    await new Promise<void>((resolve) => timers.soon(resolve));
  }
}

/** Event loop iterations after which a test that still waits counts as hung. */
const ROUNDS_MAX = 20_000;

export type Answer =
  { readonly code: 0; readonly bytes: Buffer } | { readonly code: Code; readonly message: string };

export interface ServiceOptions {
  readonly settings?: Partial<MemberSettings>;
  readonly logger?: Logger;
  readonly txnOpsMax?: number;
  /** Seeds the member's entropy, and with it the cluster's incarnation ID. */
  readonly seed?: number;
  readonly processMemory?: ProcessMemory;
}

export class Service {
  readonly time = new ManualTime();
  readonly disk = new SimulatedDisk();
  readonly storage = new StableStorage();
  readonly fatal: Error[] = [];
  backend: MemoryBackend;
  member!: RaftMember;
  rpc!: Rpc;
  client!: GrpcClient;
  server!: GrpcServer;
  #ends!: [PairedConnection, PairedConnection];
  readonly #options: ServiceOptions;
  readonly #entropy: Prng;
  readonly #faults = new Prng(11);

  private constructor(options: ServiceOptions) {
    this.#options = options;
    this.#entropy = new Prng(options.seed ?? 7);
    this.backend = new MemoryBackend({ storage: this.storage });
  }

  static async open(options: ServiceOptions = {}): Promise<Service> {
    const service = new Service(options);
    await service.disk.makeDirectory("/data");
    await service.disk.syncDirectory("/");
    await service.#start();
    return service;
  }

  async #start(): Promise<void> {
    const settings = { ...MEMBER_SETTINGS, ...this.#options.settings };
    this.backend = new MemoryBackend({ storage: this.storage });
    const outcome = await this.until(
      openMember({
        auth: { hasher: plainHasher(), signer: undefined, simpleTokenTtlMs: 300_000 },
        dataDirectory: "/data/default.etcd",
        walDirectory: undefined,
        name: "default",
        startMode: () => Promise.resolve({ kind: "bootstrap", members: MEMBERS }),
        clientUrls: ["http://localhost:2379"],
        clusterToken: "etcd-cluster",
        forceNewCluster: false,
        witnessDirectory: undefined,
        onReplaced: () => undefined,
        serverVersion: "3.7.1",
        progressIntervalMs: 600_000,
        settings,
        processMemory: this.#options.processMemory,
        disk: this.disk,
        clock: this.time,
        timers: this.time,
        entropy: { bytes: (count) => this.#entropy.bytes(count) },
        digests: systemDigests,
        logger: this.#options.logger ?? SILENT,
        openBackend: () => Promise.resolve(this.backend),
        openNetwork: () => NO_PEERS,
        onFatal: (error) => this.fatal.push(error),
        onRemoved: () => undefined,
      }),
    );
    assert(outcome.kind === "started", "a single member starts at its first attempt");
    this.member = outcome.member;
    await this.until(this.member.published);
    await this.until(versionDecided(this.member, this.time));
    this.rpc = openRpc({
      trustsCertificates: true,
      member: this.member,
      clock: this.time,
      timers: this.time,
      logger: SILENT,
      txnOpsMax: this.#options.txnOpsMax ?? 128,
      requestBytesMax: settings.requestBytesMax,
      serverVersion: "3.7.1",
      electionTimeoutMs: settings.electionTimeoutMs,
      heartbeatMs: settings.heartbeatMs,
    });
    this.server = new GrpcServer({
      methods: this.rpc.methods,
      clock: this.time,
      timers: this.time,
      logger: SILENT,
    });
    this.#ends = connectionPair();
    this.server.serve(this.#ends[1]);
    const group = new ClientGroup({ clock: this.time, timers: this.time });
    this.client = group.open(this.#ends[0], { authority: "localhost:2379" });
  }

  /** Bytes that the server has sent and the client has not yet received. */
  get sentBytes(): number {
    return this.#ends[1].bufferedBytes;
  }

  /** Everything that was not durable is lost; the member starts again on what is left. */
  async crash(): Promise<void> {
    this.disk.crash(this.#faults);
    this.backend.crash();
    this.time.crash();
    await this.#start();
  }

  /** Stops gracefully and starts again. */
  async restart(): Promise<void> {
    await this.until(this.member.close());
    await this.#start();
  }

  /** One event loop iteration: runs deferred work, delivers bytes both ways, settles promises. */
  async round(): Promise<void> {
    this.time.turn();
    this.#ends?.[0].deliver();
    this.#ends?.[1].deliver();
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Runs rounds until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    settled.catch(() => undefined);
    await this.untilTrue(() => isSettled);
    return settled;
  }

  async untilTrue(isTrue: () => boolean): Promise<void> {
    for (let count = 0; count < ROUNDS_MAX; count += 1) {
      if (isTrue()) return;
      await this.round();
    }
    throw new Error("nothing happens any more, and what the test waits for did not");
  }

  /** Advances time in small steps, with rounds between them. */
  async pass(ms: number): Promise<void> {
    const stepMs = 50;
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.time.advance(Math.min(stepMs, ms - passed));
      await this.round();
      await this.round();
    }
  }

  call(path: string, request: Buffer): Promise<Answer> {
    const answer = new Promise<Answer>((resolve) => {
      this.client.unary(path, request, (code, message, response) => {
        resolve(code === 0 ? { code, bytes: response ?? Buffer.alloc(0) } : { code, message });
      });
    });
    return this.until(answer);
  }

  /** Makes a call that must succeed, and returns the encoded response. */
  async ok(path: string, request: Buffer): Promise<Buffer> {
    const answer = await this.call(path, request);
    if ("bytes" in answer) return answer.bytes;
    throw new Error(`${path} failed with code ${answer.code}: ${answer.message}`);
  }

  stream(path: string, metadata: string[] = []): StreamRecord {
    return new StreamRecord(this, this.client.stream(path, { metadata }));
  }

  put(request: Partial<PutRequest>): Promise<Answer> {
    return this.call("/etcdserverpb.KV/Put", put(request));
  }

  range(request: Partial<RangeRequest>): Promise<Answer> {
    return this.call("/etcdserverpb.KV/Range", range(request));
  }

  deleteRange(request: Partial<DeleteRangeRequest>): Promise<Answer> {
    const bytes = marshal(encodeDeleteRangeRequest, { ...emptyDeleteRangeRequest(), ...request });
    return this.call("/etcdserverpb.KV/DeleteRange", bytes);
  }
}

export function put(request: Partial<PutRequest>): Buffer {
  return marshal(encodePutRequest, { ...emptyPutRequest(), ...request });
}

export function range(request: Partial<RangeRequest>): Buffer {
  return marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...request });
}

/** A streaming call, with its received messages and final status. */
export class StreamRecord {
  readonly call: ClientCall;
  readonly messages: Buffer[] = [];
  end: { code: Code; message: string } | undefined;
  readonly #service: Service;
  #taken = 0;

  constructor(service: Service, call: ClientCall) {
    this.#service = service;
    this.call = call;
    call.onMessage = (message) => this.messages.push(message);
    call.onEnd = (code, message) => {
      this.end = { code, message };
    };
  }

  send(message: Buffer): void {
    this.call.send(message);
  }

  /** The next message that was not taken yet. */
  async next(): Promise<Buffer> {
    await this.#service.untilTrue(
      () => this.messages.length > this.#taken || this.end !== undefined,
    );
    const message = this.messages[this.#taken];
    if (message === undefined) throw new Error(`the stream ended: ${JSON.stringify(this.end)}`);
    this.#taken += 1;
    return message;
  }

  async ended(): Promise<{ code: Code; message: string }> {
    await this.#service.untilTrue(() => this.end !== undefined);
    return this.end as { code: Code; message: string };
  }
}
