/**
 * Clusters of real etcd or Holdfast processes, started with the same flags. Members can be killed,
 * stopped, frozen, wiped, restarted, added and removed. No process outlives the test.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { METHODS, TestClient } from "./client.ts";
import {
  awaitLeader,
  initialCluster,
  memberFlags,
  startAll,
  type TestCluster,
  type TestMember,
} from "./cluster-interface.ts";
import type { EtcdSeries } from "./etcd-binaries.ts";
import type * as m from "./messages.ts";
import { LoopbackNetwork, type Network, type Place } from "./network.ts";
import {
  cleanEnv,
  type Exit,
  type Kind,
  poll,
  Server,
  serverCommand,
  temporaryDirectory,
} from "./process.ts";

const LEADER_MS_MAX = 60_000;
const MEMBERSHIP_MS_MAX = 60_000;
const PROBE_MS = 1_000;
/**
 * bin/holdfast sets this, and the harness bypasses it. Four writes to a hung disk can block all
 * threads of Node's default pool, through which the WAL and the server's log are written.
 */
const THREAD_POOL_ENV = { UV_THREADPOOL_SIZE: "16" };

export interface ClusterOptions {
  readonly members: number;
  /** Which release of etcd to start. Ignored for Holdfast. */
  readonly series?: EtcdSeries;
  readonly network?: Network;
  readonly token?: string;
  /** Raft timing, passed to etcd and Holdfast alike. The defaults are etcd's: 100 and 1000 ms. */
  readonly heartbeatMs?: number;
  readonly electionMs?: number;
  /** Extra flags, appended to the harness's own. */
  readonly flags?: readonly string[];
  /** Extra flags for one member, by its name. */
  readonly flagsOf?: (name: string) => readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Parent of a member's data directory, by its name. */
  readonly directoryOf?: (name: string) => string;
  /** The root of a copy of the sources from which Holdfast is run. */
  readonly root?: string;
}

/** One member: an address, a data directory, and at most one process. */
export class ClusterMember implements TestMember {
  /** Whether the next start runs etcd or Holdfast. */
  kind: Kind;
  /** The sources that the next start runs (`checkOutRelease`); undefined for this checkout. */
  root: string | undefined;
  readonly name: string;
  readonly place: Place;
  readonly dataDirectory: string;
  readonly #flags: readonly string[];
  readonly #env: Readonly<Record<string, string>>;
  readonly #series: EtcdSeries | undefined;
  #server: Server | undefined;
  #client: TestClient | undefined;

  constructor(
    kind: Kind,
    name: string,
    place: Place,
    options: {
      directory: string;
      initialCluster: string;
      state: "new" | "existing";
      flags: readonly string[];
      env: Readonly<Record<string, string>>;
      root?: string | undefined;
      series?: EtcdSeries | undefined;
    },
  ) {
    this.kind = kind;
    this.name = name;
    this.place = place;
    this.dataDirectory = options.directory;
    this.#env = options.env;
    this.root = options.root;
    this.#series = options.series;
    const listenPeerUrl = `http://${place.peerHost}:${place.listenPeerPort ?? place.peerPort}`;
    this.#flags = [
      memberFlags(this, this.dataDirectory, listenPeerUrl),
      ["--initial-cluster", options.initialCluster],
      ["--initial-cluster-state", options.state],
      kind === "etcd" ? ["--logger", "zap"] : [],
      options.flags,
    ].flat();
  }

  /** host:port for clients. */
  get address(): string {
    return `${this.place.clientHost}:${this.place.clientPort}`;
  }

  get clientUrl(): string {
    return `http://${this.address}`;
  }

  get peerUrl(): string {
    return peerUrlOf(this.place);
  }

  get isRunning(): boolean {
    return this.#server !== undefined && !this.#server.hasExited;
  }

  /** The process that runs, or that ran last. */
  get server(): Server {
    if (this.#server === undefined) throw new Error(`${this.name} was never started`);
    return this.#server;
  }

  /** A client connected only to this member. It is reused across restarts. */
  get client(): TestClient {
    this.#client ??= new TestClient(this.address);
    return this.#client;
  }

  /** Starts the process and returns at once. `more` and `env` are for this start only. */
  launch(more: readonly string[] = [], env: Readonly<Record<string, string>> = {}): Server {
    if (this.isRunning) throw new Error(`${this.name} is running`);
    const { place } = this;
    const own = serverCommand(this.kind, { series: this.#series, root: this.root });
    const words = [...place.prefix, own.program, ...own.args, ...this.#flags, ...more];
    const [program = "", ...args] = words;
    const child = spawn(program, args, {
      env: cleanEnv({ ...this.#env, ...env }),
      stdio: ["ignore", "pipe", "pipe"],
    });
    const ports = { client: place.clientPort, peer: place.peerPort };
    const directory = { path: this.dataDirectory, isOurs: true };
    this.#server = new Server(this.kind, child, directory, ports, place.clientHost);
    return this.#server;
  }

  ready(): Promise<void> {
    return this.server.ready();
  }

  /** Starts the process and waits until it serves linearizable reads. */
  async start(deadlineMs?: number): Promise<void> {
    await this.launch().ready(deadlineMs);
  }

  /** Stops the process, starts it with `more` flags, and waits until it logs that it serves. */
  async restart(more: readonly string[] = []): Promise<void> {
    await this.stop();
    await this.launch(more).says("ready to serve client requests", { deadlineMs: LEADER_MS_MAX });
  }

  /** Starts a learner and waits until it answers Status. A learner fails the /health check. */
  async startLearner(): Promise<void> {
    const server = this.launch();
    await poll(
      `${this.name} answers`,
      async () => {
        if (server.hasExited) throw new Error(`${this.name} ended:\n${server.tail()}`);
        return (await this.status()) !== undefined;
      },
      MEMBERSHIP_MS_MAX,
    );
  }

  async kill(): Promise<Exit> {
    return await this.server.kill();
  }

  /** Sends SIGTERM and waits for the exit. */
  async stop(): Promise<Exit> {
    return await this.server.stop();
  }

  pause(): void {
    this.server.signal("SIGSTOP");
  }

  resume(): void {
    this.server.signal("SIGCONT");
  }

  /** Runs the stopped member on an empty directory until it serves, and puts its own back. */
  async bootWithoutVolume(more: readonly string[] = []): Promise<void> {
    const volume = `${this.dataDirectory}.unmounted`;
    renameSync(this.dataDirectory, volume);
    await this.launch(more).ready();
    await this.stop();
    this.wipe();
    renameSync(volume, this.dataDirectory);
  }

  /** Deletes the data directory, as if the disk were lost. The process must have exited. */
  wipe(): void {
    if (this.isRunning) throw new Error(`${this.name} is running`);
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  /** For polling: resolves to undefined if the member does not respond within a second. */
  async status(): Promise<m.StatusResponse | undefined> {
    const answer = await this.client.call(METHODS.status, {}, { deadlineMs: PROBE_MS });
    return answer.ok ? answer.value : undefined;
  }

  /** Retries, since a member that has just started or had a fault may not respond at once. */
  async id(): Promise<bigint> {
    let id: bigint | undefined;
    await poll(`${this.name} answers`, async () => {
      id = (await this.status())?.header?.memberId;
      return id !== undefined;
    });
    return id as bigint;
  }

  async dispose(): Promise<void> {
    this.#client?.close();
    if (this.#server !== undefined) await this.#server.kill();
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }
}

function peerUrlOf(place: Place): string {
  return `http://${place.peerHost}:${place.peerPort}`;
}

export class ProcessCluster implements TestCluster<ClusterMember> {
  readonly kind: Kind;
  readonly #options: ClusterOptions;
  readonly #network: Network;
  readonly #members: ClusterMember[] = [];
  readonly #removed: ClusterMember[] = [];
  #named = 0;

  private constructor(kind: Kind, options: ClusterOptions) {
    this.kind = kind;
    this.#options = options;
    this.#network = options.network ?? new LoopbackNetwork();
  }

  /** Starts a new cluster and waits until all members are ready. */
  static async start(kind: Kind, options: ClusterOptions): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(kind, options);
    try {
      const places: [string, Place][] = [];
      for (let i = 0; i < options.members; i += 1) {
        places.push([cluster.#nextName(), await cluster.#network.place()]);
      }
      const initial = initialCluster(
        places.map(([name, place]) => ({ name, peerUrl: peerUrlOf(place) })),
      );
      for (const [name, place] of places) {
        cluster.#members.push(cluster.#make(name, place, initial, "new"));
      }
      await startAll(cluster.#members);
      return cluster;
    } catch (error) {
      await cluster.dispose();
      throw error;
    }
  }

  #nextName(): string {
    this.#named += 1;
    return `m${this.#named}`;
  }

  #make(
    name: string,
    place: Place,
    initial: string,
    state: "new" | "existing",
    kind = this.kind,
  ): ClusterMember {
    const options = this.#options;
    const parent = options.directoryOf?.(name) || temporaryDirectory(kind);
    mkdirSync(parent, { recursive: true });
    return new ClusterMember(kind, name, place, {
      directory: join(parent, "data"),
      initialCluster: initial,
      state,
      env: { ...THREAD_POOL_ENV, ...options.env },
      root: options.root,
      series: options.series,
      flags: [
        ...["--initial-cluster-token", options.token ?? "holdfast-test"],
        ...["--heartbeat-interval", String(options.heartbeatMs ?? 100)],
        ...["--election-timeout", String(options.electionMs ?? 1000)],
        ...(options.flags ?? []),
        ...(options.flagsOf?.(name) ?? []),
      ],
    });
  }

  /** The current members, whether they are running or not. */
  get members(): readonly ClusterMember[] {
    return this.#members;
  }

  get running(): readonly ClusterMember[] {
    return this.#members.filter((member) => member.isRunning);
  }

  get addresses(): readonly string[] {
    return this.#members.map((member) => member.address);
  }

  member(index: number): ClusterMember {
    const member = this.#members[index];
    if (member === undefined) throw new RangeError(`no member ${index}`);
    return member;
  }

  leader(deadlineMs?: number): Promise<ClusterMember> {
    const ask = async (member: ClusterMember) => {
      const { header, leader, raftTerm: term } = (await member.status()) ?? {};
      return header && { isLeader: leader === header.memberId, term: term ?? 0n };
    };
    return awaitLeader(this, ask, deadlineMs);
  }

  async followers(): Promise<ClusterMember[]> {
    const leader = await this.leader();
    return this.running.filter((member) => member !== leader);
  }

  /** Tries the running members in turn until one succeeds, since there may be no leader yet. */
  async #reconfigure<T>(what: string, ask: (client: TestClient) => Promise<T | string>) {
    const giveUpAt = performance.now() + MEMBERSHIP_MS_MAX;
    for (let attempt = 0; ; attempt += 1) {
      const running = this.running;
      const member = running[attempt % running.length];
      if (member === undefined) throw new Error(`${what}: no member runs`);
      const answer = await ask(member.client);
      if (typeof answer !== "string") return answer;
      if (performance.now() > giveUpAt) throw new Error(`${what}: ${answer}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  /** undefined when this member does not answer. */
  async #list(client: TestClient): Promise<readonly m.Member[] | undefined> {
    const answer = await client.call(METHODS.memberList, { linearizable: true });
    return answer.ok ? answer.value.members : undefined;
  }

  /** Calls MemberAdd and returns the new member, without starting it. */
  async register(isLearner: boolean, kind = this.kind): Promise<ClusterMember> {
    const name = this.#nextName();
    const place = await this.#network.place();
    const peerUrls = [peerUrlOf(place)];
    const list = await this.#reconfigure(`add ${name}`, async (client) => {
      const answer = await client.call(METHODS.memberAdd, { peerUrls, isLearner });
      if (answer.ok) return answer.value.members;
      // An earlier attempt may have succeeded although its response was lost.
      const members = await this.#list(client);
      if (members?.some((member) => member.peerUrls.includes(peerUrls[0] ?? "")) === true) {
        return members;
      }
      return answer.refusal.message;
    });
    const initial = list.map((member) =>
      member.peerUrls.map((url) => `${url === peerUrls[0] ? name : member.name}=${url}`),
    );
    const member = this.#make(name, place, initial.flat().join(","), "existing", kind);
    this.#members.push(member);
    return member;
  }

  /** Waits until every running member has applied what is committed now. */
  async caughtUp(): Promise<void> {
    for (const { client, name } of this.running) {
      const read = async () => (await client.call(METHODS.range, { key: Buffer.from("key-0") })).ok;
      await poll(`${name} serves a linearizable read`, read);
    }
  }

  /** Asserts that HashKV is the same on all members, once each has caught up. */
  async assertAlike(): Promise<void> {
    const hashes = new Set<string>();
    for (const { client } of this.members) {
      await client.must(METHODS.range, { key: Buffer.from("key-0") });
      const { hash, compactRevision } = await client.must(METHODS.hashKv, {});
      hashes.add(`${hash} ${compactRevision}`);
    }
    assert.equal(hashes.size, 1, [...hashes].join(", "));
  }

  /** Adds a voter, starts it and waits until it is ready. */
  async add(): Promise<ClusterMember> {
    const member = await this.register(false);
    await member.start(MEMBERSHIP_MS_MAX);
    return member;
  }

  async addLearner(): Promise<ClusterMember> {
    const member = await this.register(true);
    await member.startLearner();
    return member;
  }

  /** Retries while the learner is behind. */
  async promote(member: ClusterMember): Promise<void> {
    const id = await member.id();
    await this.#reconfigure(`promote ${member.name}`, async (client) => {
      const answer = await client.call(METHODS.memberPromote, { id });
      if (answer.ok) return true;
      const members = await this.#list(client);
      const isVoter = members?.some((other) => other.id === id && !other.isLearner) === true;
      return isVoter ? true : answer.refusal.message;
    });
    await member.server.ready(MEMBERSHIP_MS_MAX);
  }

  /** Removes by ID, so that a lost member can be removed. A running member exits by itself. */
  async remove(member: ClusterMember, id: bigint): Promise<void> {
    await this.#reconfigure(`remove ${member.name}`, async (client) => {
      const answer = await client.call(METHODS.memberRemove, { id });
      if (answer.ok) return true;
      const members = await this.#list(client);
      const isGone = members?.every((other) => other.id !== id) === true;
      return isGone ? true : answer.refusal.message;
    });
    this.#members.splice(this.#members.indexOf(member), 1);
    this.#removed.push(member);
  }

  async moveLeader(target: ClusterMember): Promise<void> {
    const targetId = await target.id();
    // Raft gives a transfer up when the target does not campaign, as one that just started may not.
    await this.#reconfigure(`move the leader to ${target.name}`, async () => {
      const { client } = await this.leader();
      const answer = await client.call(METHODS.moveLeader, { targetId }, { deadlineMs: 3_000 });
      return answer.ok ? answer.value : answer.refusal.message;
    });
  }

  /**
   * All members boot without their volumes, and create an empty cluster with the same IDs. Then
   * `survivor` is stopped, and gets its volume back.
   */
  async bootstrapAgain(survivor: ClusterMember): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()));
    const others = this.members.filter((member) => member !== survivor);
    for (const member of others) member.wipe();
    await Promise.all([survivor.bootWithoutVolume(), ...others.map((member) => member.start())]);
  }

  /** Kills what runs and removes every directory. */
  async dispose(): Promise<void> {
    for (const member of [...this.#members, ...this.#removed]) await member.dispose();
    this.#network.dispose();
  }
}
