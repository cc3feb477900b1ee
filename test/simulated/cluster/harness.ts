/**
 * A whole cluster in one process. Members run production code from the Member interface down to the
 * bytes of the log, on simulated disks, network and time. A run is deterministic: the same seed
 * gives the same run, byte for byte.
 *
 * Only `run`, `until` and `settled` advance time, from one scheduled event to the next.
 */
import type { ApplyResponse } from "#apply";
import { Prng } from "#base";
import { deriveMemberId } from "#datadir";
import { EtcdError, errors } from "#errors";
import type { ServerCall } from "#grpc";
import { requesterOf } from "#scheduler";
import { systemDigests } from "#host";
import type { MembershipChange, MemberSettings, Waiter } from "#member";
import { type LinkConditions, ManualTime, SimulatedNetwork } from "#fakes";
import {
  decodeKeyValue,
  emptyPutRequest,
  emptyRangeRequest,
  MessageType,
  type RaftOperation,
} from "#wire";
import { ForwardedCalls } from "./forwarded-calls.ts";
import { Invariants } from "./invariants.ts";
import { type ClusterAuth, type ClusterMember, ClusterNode, ProcessGone } from "./node.ts";
import { roundTripBetween, siteOf, type SiteRoundTrips } from "./sites.ts";
import { Trace } from "./trace.ts";
import { systemCaller } from "../../../src/cluster/member/features/leases/leader-leases.ts";
import { MEMBER_SETTINGS } from "../../support/fixtures/member-settings.ts";

export interface ClusterOptions {
  readonly seed: number;
  /** Number of initial members. */
  readonly size: number;
  readonly settings?: Partial<MemberSettings>;
  readonly auth?: ClusterAuth | undefined;
  /** A client's certificate names its user. */
  readonly hasClientCertificates?: boolean;
  readonly link?: Partial<LinkConditions>;
  /** Spreads the hosts over three sites that are this far apart. */
  readonly siteRoundTripsMs?: SiteRoundTrips | undefined;
  /** The site of a host. By default its number decides. */
  readonly siteOf?: typeof siteOf;
  readonly diskDelayMaxMs?: number;
  readonly hasColdStores?: boolean;
  /** The time between the progress notifications of a quiet watch. */
  readonly progressIntervalMs?: number;
  /** A directory on each host that is not rolled back with the rest of its disk. */
  readonly witnessDirectory?: string;
  /** A file that also receives every line of the trace. */
  readonly traceFile?: string;
}

/** Simulated time after which a test that still waits has failed. */
const WAIT_MAX_MS = 60_000;
const MADE_ALREADY = new Set<unknown>([
  errors.PeerURLExist,
  errors.MemberNotFound,
  errors.MemberNotLearner,
]);
/** Simulation steps between two yields to Node's event loop. */
const STEPS_PER_YIELD = 1_000;
/** Delay between a client's retries. */
const RETRY_MS = 50;

export class SimulatedCluster {
  readonly seed: number;
  readonly time = new ManualTime();
  readonly prng: Prng;
  readonly network: SimulatedNetwork;
  readonly invariants = new Invariants();
  readonly forwarded = new ForwardedCalls();
  readonly trace: Trace;
  readonly nodes: ClusterNode[] = [];
  /** Hosts that the harness no longer manages, because their members were removed. */
  readonly forgotten: ClusterNode[] = [];
  /** Called when a member has sent its vote to a candidate. */
  onVote: ((host: string) => void) | undefined;
  onStarted: ((member: ClusterMember) => void) | undefined;
  /** The number of client calls so far, used to number the next call. */
  calls = 0;
  /** Snapshots that arrived whole. */
  snapshotsDelivered = 0;
  /** The host, message type and term of each vote request. */
  readonly campaigns = new Set<string>();
  /** Appends that a follower rejected because its log did not match the leader's. */
  appendsRefused = 0;
  /** The fraction by which a member's clock may run fast, such as 0.05. */
  driftMax = 0;
  readonly settings: MemberSettings;
  readonly #options: ClusterOptions;
  readonly #startMs: number;
  #steps = 0;

  constructor(options: ClusterOptions) {
    this.seed = options.seed;
    this.#options = options;
    this.trace = new Trace(options.traceFile);
    this.prng = new Prng(options.seed);
    this.settings = { ...MEMBER_SETTINGS, ...options.settings };
    this.#startMs = this.time.monotonicMs();
    const { siteRoundTripsMs, siteOf: site = siteOf } = options;
    this.network = new SimulatedNetwork({
      time: this.time,
      prng: new Prng(this.prng.uint32()),
      digests: systemDigests,
      ...(options.link === undefined ? {} : { link: options.link }),
      ...(siteRoundTripsMs && {
        roundTripMs: (from, to) => roundTripBetween(siteRoundTripsMs, site(from), site(to)),
      }),
      observe: (event) => {
        this.invariants.network(event);
        const isSnapshot = event.message.type === MessageType.SNAP;
        if (isSnapshot && event.fate === "delivered") this.snapshotsDelivered += 1;
        const { type, term } = event.message;
        const isCampaign = type === MessageType.VOTE || type === MessageType.PRE_VOTE;
        if (isCampaign && event.fate === "sent")
          this.campaigns.add(`${event.from} ${type} ${term}`);
        const isRefusal = event.message.type === MessageType.APP_RESP && event.message.reject;
        if (isRefusal && event.fate === "delivered") this.appendsRefused += 1;
        this.trace.event(this.nowMs, event);
        const { fate, message } = event;
        const isVote = message.type === MessageType.VOTE_RESP && !message.reject;
        if (isVote && fate === "sent") this.onVote?.(event.from);
      },
    });
    const names = Array.from({ length: options.size }, (_, at) => `m${at + 1}`);
    for (const name of names) this.addHost(name);
    const members = this.nodes.map(({ host, peerUrls }) => ({ name: host, peerUrls }));
    for (const node of this.nodes) {
      node.startMode = () => Promise.resolve({ kind: "bootstrap", members });
    }
  }

  /** Starts all initial members and waits until they have published their attributes. */
  static async start(options: ClusterOptions): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(options);
    await cluster.startAll();
    return cluster;
  }

  async startAll(): Promise<void> {
    const stopped = this.nodes.filter(({ isRunning, wasRemoved }) => !isRunning && !wasRemoved);
    await this.settled(Promise.all(stopped.map((node) => node.start())));
    await this.untilReady(stopped);
  }

  /** Waits until the members have published their attributes. */
  async untilReady(nodes: readonly ClusterNode[] = this.live): Promise<void> {
    await this.settled(Promise.all(nodes.map((node) => node.running.published)));
  }

  /** Maximum latency of an operation on a healthy disk. */
  get diskDelayMaxMs(): number {
    return this.#options.diskDelayMaxMs ?? 0.5;
  }

  /** The longest round trip between two sites; 0 without sites. */
  get roundTripMaxMs(): number {
    return Math.max(0, ...(this.#options.siteRoundTripsMs ?? []));
  }

  addHost(name: string): ClusterNode {
    const context = {
      auth: this.#options.auth ?? { signer: undefined, simpleTokenTtlMs: 300_000 },
      hasClientCertificates: this.#options.hasClientCertificates ?? false,
      onStarted: (member: ClusterMember) => this.onStarted?.(member),
      time: this.time,
      network: this.network,
      invariants: this.invariants,
      settings: this.settings,
      diskDelayMaxMs: this.diskDelayMaxMs,
      hasColdStores: this.#options.hasColdStores ?? false,
      progressIntervalMs: this.#options.progressIntervalMs ?? 600_000,
      onForwarded: (call: ServerCall): void => {
        this.note(`${name} gets the forwarded ${call.path} of ${call.peer.address}`);
        this.forwarded.arrived(node, call);
      },
      isAnyWrong: () =>
        [...this.nodes, ...this.forgotten].some((node) => node.mayBeDamaged || node.hasMisled),
      log: (host: string, level: string, message: string, fields?: object) =>
        this.note(`${host} ${level}: ${message} ${fields === undefined ? "" : text(fields)}`),
    };
    const node = new ClusterNode(name, context, new Prng(this.prng.uint32()));
    node.witnessDirectory = this.#options.witnessDirectory;
    if (this.trace.isRead) {
      node.disk.onCall = (operation, path, offset, bytes) =>
        this.trace.detail(
          this.nowMs,
          `${name} disk ${operation} ${path} at ${offset}, ${bytes} bytes`,
        );
    }
    this.nodes.push(node);
    return node;
  }

  /** Stops managing a host whose member was removed from the cluster. */
  forget(node: ClusterNode): void {
    if (node.isRunning) node.crash();
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.forgotten.push(node);
  }

  node(host: string | number): ClusterNode {
    const name = typeof host === "number" ? `m${host}` : host;
    const found = this.nodes.find((node) => node.host === name);
    if (found === undefined) throw new Error(`there is no host ${name}`);
    return found;
  }

  get live(): ClusterNode[] {
    return this.nodes.filter(({ member }) => member !== undefined);
  }

  /** The self-declared leader with the highest term, if any. */
  leader(): ClusterNode | undefined {
    const leaders = this.live.filter(({ running }) => running.leader === running.id);
    leaders.sort((a, b) => b.running.raftTerm - a.running.raftTerm);
    return leaders[0];
  }

  /** Waits for a leader that a majority follows. The node `but` does not count as that leader. */
  async untilLeader(but?: ClusterNode): Promise<ClusterNode> {
    await this.until(() => {
      const leader = this.leader();
      if (leader === undefined || leader === but) return false;
      const followers = this.live.filter(({ running }) => running.leader === leader.id);
      return followers.length * 2 > leader.running.members().length;
    }, "a leader");
    return this.leader() as ClusterNode;
  }

  followers(): ClusterNode[] {
    const leader = this.leader();
    return this.live.filter((node) => node !== leader);
  }

  /** An initial member's ID, derived from its peer URLs and the cluster token (ID-05). */
  bootstrapId(node: ClusterNode): bigint {
    return deriveMemberId(node.peerUrls, "simulated", systemDigests);
  }

  note(line: string): void {
    this.trace.add(this.time.monotonicMs() - this.#startMs, line);
  }

  get nowMs(): number {
    return this.time.monotonicMs() - this.#startMs;
  }

  /* Time */

  /**
   * Advances time from one scheduled event to the next, not beyond `endMs`, until `isOver` returns
   * true. All pending work, including promises, runs before each advance.
   */
  #moveTime(endMs: number, isOver: () => boolean): Promise<void> {
    const { time } = this;
    return new Promise((resolve, reject) => {
      const step = (): void => {
        try {
          if (time.hasSoon) {
            time.turn();
            return process.nextTick(drained);
          }
          this.invariants.check();
          if (isOver()) return resolve();
          for (const node of this.nodes) node.momentOver();
          const nowMs = time.monotonicMs();
          const next = Math.min(time.nextDueMs ?? endMs, endMs);
          time.advance(Math.max(0, next - nowMs));
          this.#steps += 1;
          // Yield so that the test runner's timeouts and signals can fire.
          if (this.#steps % STEPS_PER_YIELD === 0) setImmediate(drained);
          else process.nextTick(drained);
        } catch (error) {
          reject(error);
        }
      };
      // A nextTick callback scheduled from a microtask runs only once the microtasks are drained.
      const drained = (): void => queueMicrotask(step);
      time.turn();
      queueMicrotask(() => process.nextTick(drained));
    });
  }

  /** Runs all pending work without advancing time. */
  quiesce(): Promise<void> {
    return this.#moveTime(this.time.monotonicMs(), () => true);
  }

  run(ms: number): Promise<void> {
    const { time } = this;
    const endMs = time.monotonicMs() + ms;
    return this.#moveTime(endMs, () => time.monotonicMs() >= endMs);
  }

  async until(isTrue: () => boolean, what: string, maxMs = WAIT_MAX_MS): Promise<void> {
    const { time } = this;
    const endMs = time.monotonicMs() + maxMs;
    await this.#moveTime(endMs, () => isTrue() || time.monotonicMs() >= endMs);
    if (!isTrue()) throw new Error(this.#complaint(what, maxMs));
  }

  async settled<T>(promise: Promise<T>, maxMs = WAIT_MAX_MS): Promise<T> {
    let isSettled = false;
    const watched = promise.finally(() => {
      isSettled = true;
    });
    watched.catch(() => undefined);
    await this.until(() => isSettled, "an answer", maxMs);
    return watched;
  }

  #complaint(what: string, maxMs: number): string {
    const states = this.nodes.map((node) => {
      if (node.member === undefined) return `${node.host}: down`;
      const { leader, raftTerm, raftIndex, raftAppliedIndex } = node.member.status();
      return (
        `${node.host}: id ${node.id.toString(16)} leader ${leader.toString(16)} term ${raftTerm} ` +
        `index ${raftIndex} applied ${raftAppliedIndex}`
      );
    });
    return (
      `seed ${this.seed}: waited ${maxMs} ms for ${what}\n${states.join("\n")}\n` +
      this.trace.last(Number(process.env["SIM_TRACE"] ?? 30), /^(?!.*heartbeat)/)
    );
  }

  /* Clients. Each call is one attempt at one member, unless it says that it retries. */

  /** Rejects with the member's EtcdError, or with ProcessGone. */
  ask<T>(node: ClusterNode, request: (member: ClusterMember, waiter: Waiter<T>) => void) {
    const asked = new Promise<T>((resolve, reject) => {
      request(node.running, { done: resolve, refused: reject });
    });
    const answered = node.whileRunning(asked);
    // The caller may await the result late or never: avoid an unhandled rejection.
    answered.catch(() => undefined);
    return answered;
  }

  propose(node: ClusterNode, operation: RaftOperation): Promise<ApplyResponse> {
    const requester = requesterOf({ address: "client:1", isTls: false });
    return this.ask(node, (member, waiter) =>
      member.propose(operation, waiter, systemCaller(member.auth.store), requester),
    );
  }

  /** Returns the revision. */
  async putOn(node: ClusterNode, key: string, value: string, lease = 0n): Promise<number> {
    const put = { ...emptyPutRequest(), key, value: Buffer.from(value), lease };
    const response = await this.propose(node, { kind: "put", put });
    return response.kind === "put" ? response.put.revision : 0;
  }

  /** A linearizable read. Resolves to undefined if the key does not exist. */
  async getOn(node: ClusterNode, key: string): Promise<string | undefined> {
    await this.ask<void>(node, (member, waiter) => member.readIndex(waiter));
    return this.read(node, key);
  }

  /** Reads the member's local state, like a serializable read. */
  read(node: ClusterNode, key: string): string | undefined {
    return readKey(node.running, key);
  }

  /** Retries a put on one member after another until it succeeds. Advances simulated time. */
  put(key: string, value: string, lease = 0n): Promise<number> {
    return this.retried((node) => this.putOn(node, key, value, lease));
  }

  get(key: string): Promise<string | undefined> {
    return this.retried((node) => this.getOn(node, key));
  }

  async retried<T>(attempt: (node: ClusterNode) => Promise<T>): Promise<T> {
    const endMs = this.time.monotonicMs() + WAIT_MAX_MS;
    for (let turn = this.prng.below(this.nodes.length); ; turn += 1) {
      const node = this.live[turn % Math.max(1, this.live.length)];
      try {
        if (node === undefined) throw new ProcessGone("every host");
        return await this.settled(attempt(node));
      } catch (error) {
        if (this.time.monotonicMs() > endMs || !isAnswer(error)) throw error;
        await this.run(RETRY_MS);
      }
    }
  }

  /** Returns the EtcdError that the attempt fails with; throws if it succeeds. */
  refusal(attempt: Promise<unknown>, maxMs = WAIT_MAX_MS): Promise<EtcdError> {
    return this.settled(refusalOf(attempt), maxMs);
  }

  /* Membership */

  /** Adds a member on a new host and starts it. Retries, and advances simulated time. */
  async join(
    name: string,
    options: { isLearner?: boolean; settings?: Partial<MemberSettings> } = {},
  ): Promise<ClusterNode> {
    const node = this.addHost(name);
    node.settings = options.settings ?? {};
    await this.changed((at) =>
      this.ask(at, (member, waiter) =>
        member.cluster.add(node.peerUrls, options.isLearner ?? false, waiter),
      ),
    );
    const [url] = node.peerUrls;
    const isRow = (row: { peerUrls: readonly string[] }) => row.peerUrls[0] === url;
    const knowing = this.live.find(({ running }) => running.members().some(isRow));
    if (knowing === undefined) throw new Error(`${name} was not added`);
    const { clusterId } = knowing.running;
    const members = [...knowing.running.members()];
    const id = members.find(isRow)?.id as bigint;
    node.startMode = () => Promise.resolve({ kind: "join", clusterId, id, members });
    await this.settled(node.start());
    return node;
  }

  /** Adds a learner with --replica, and waits until it serves. */
  async joinReplica(name: string, own: Partial<MemberSettings> = {}): Promise<ClusterNode> {
    const node = await this.join(name, { isLearner: true, settings: { ...own, isReplica: true } });
    await this.untilReady([node]);
    return node;
  }

  /** Retries a membership change until it has taken effect. Advances simulated time. */
  async changed(attempt: (node: ClusterNode) => Promise<MembershipChange>): Promise<void> {
    await this.retried(async (node) => {
      try {
        await attempt(node);
      } catch (error) {
        // These errors mean that an earlier attempt succeeded but its response was lost.
        if (!MADE_ALREADY.has(error)) throw error;
      }
    });
  }

  remove(id: bigint): Promise<void> {
    return this.changed((node) =>
      this.ask(node, (member, waiter) => member.cluster.remove(id, waiter)),
    );
  }

  promote(id: bigint): Promise<void> {
    return this.changed((node) =>
      this.ask(node, (member, waiter) => member.cluster.promote(id, waiter)),
    );
  }

  /* Final checks of a run */

  /** Ends all faults, starts all hosts, and waits until the members have converged. */
  async heal(): Promise<void> {
    this.network.heal();
    for (const node of this.nodes) if (node.process.isPaused) node.process.resume();
    await this.startAll();
    await this.untilLeader();
    await this.retried((node) => this.#tidyUp(node));
    await this.#promoteLearners();
    await this.untilApplied();
  }

  /** Promotes learners as an operator would, to free the learner slot for a replacement member. */
  async #promoteLearners(): Promise<void> {
    const members = this.leader()?.running.members() ?? [];
    for (const { id, isLearner } of members) {
      const node = this.live.find((other) => other.id === id);
      if (!isLearner || node === undefined || node.isReplica) continue;
      // A quarantined learner does not catch up.
      if (!node.running.isQuarantined) await this.promote(id);
    }
  }

  /**
   * Shuts down hosts whose member was removed while they were down and never learned of it, as an
   * operator would.
   */
  async #tidyUp(node: ClusterNode): Promise<void> {
    await this.ask<void>(node, (member, waiter) => member.readIndex(waiter));
    const ids = new Set(node.running.members().map(({ id }) => id));
    // A member that lost data may be rejoining under a new ID.
    const gone = this.live.filter((other) => !ids.has(other.id) && !other.mayBeDamaged);
    for (const other of gone) this.forget(other);
  }

  /** Writes a key, then waits until all live members have the same applied index. */
  async untilApplied(nodes?: readonly ClusterNode[]): Promise<void> {
    await this.untilLeader();
    await this.put("even", String(this.nowMs));
    await this.until(() => {
      const states = (nodes ?? this.live).map(({ running }) => running.status());
      const applied = new Set(states.map(({ raftAppliedIndex }) => raftAppliedIndex));
      return applied.size === 1;
    }, "all members to apply the same");
  }

  /** Returns the members' common KV hash; throws if it or their lineage marks differ. */
  async sameHash(nodes: readonly ClusterNode[] = this.live): Promise<number> {
    const revision = Math.min(...nodes.map(({ running }) => running.currentRevision));
    checkMarks(nodes);
    const hashes: string[] = [];
    for (const { host, running } of nodes) {
      // A hash can wait for a compaction, which some plans limit to five records a second.
      const outcome = await this.settled(running.maintenance.hashKv(revision), 900_000);
      if (outcome instanceof EtcdError) throw outcome;
      hashes.push(`${outcome.hash} at ${outcome.hashRevision}/${outcome.compactRevision}`);
      this.note(`${host} hash ${outcome.hash}`);
    }
    if (new Set(hashes).size !== 1) throw new Error(`hashes differ: ${hashes.join(", ")}`);
    return Number.parseInt(hashes[0] as string, 10);
  }

  /** Ends all processes abruptly. */
  abandon(): void {
    for (const { process } of this.nodes) process.end();
    this.trace.close();
  }

  /** Stops all members gracefully. */
  async close(): Promise<void> {
    for (const node of this.live) await this.settled(node.stop()).catch(() => undefined);
    this.trace.close();
  }
}

function checkMarks(nodes: readonly ClusterNode[]): void {
  const marks = new Map<number, string>();
  for (const { host, running } of nodes) {
    const index = running.status().raftAppliedIndex;
    const mark = JSON.stringify(running.fleet.writes.applied.spans.slice(-1));
    const known = marks.get(index) ?? mark;
    if (known !== mark) throw new Error(`marks differ at ${index}: ${known}, ${mark} at ${host}`);
    marks.set(index, mark);
  }
}

/** Reads a key from the member's local store; undefined if the key does not exist. */
export function readKey(member: ClusterMember, key: string, revision = 0): string | undefined {
  const found = member.kv.range({ ...emptyRangeRequest(), key, revision });
  if (found instanceof EtcdError) throw found;
  const [kv] = found.kvs;
  return kv === undefined ? undefined : decodeKeyValue(kv).value.toString();
}

/** Returns the EtcdError that `attempt` rejects with. Throws if `attempt` succeeds. */
export async function refusalOf(attempt: Promise<unknown>): Promise<EtcdError> {
  try {
    await attempt;
  } catch (error) {
    if (error instanceof EtcdError) return error;
    throw error;
  }
  throw new Error("it was expected to be refused");
}

export function isAnswer(error: unknown): boolean {
  return error instanceof ProcessGone || error instanceof EtcdError;
}

function text(value: unknown): string {
  return JSON.stringify(value, (_key, part: unknown) =>
    typeof part === "bigint" ? part.toString(16) : part,
  );
}
