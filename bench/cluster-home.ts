/**
 * The members of a benchmark cluster. Each keeps its data directory and addresses across restarts.
 */
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  awaitLeader,
  initialCluster,
  memberFlags,
  startAll,
  type TestCluster,
  type TestMember,
} from "../test/support/harness/cluster-interface.ts";
import { freePort } from "../test/support/harness/ports.ts";
import {
  decodeMessage,
  encodeMessage,
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberListRequestSchema,
  MemberListResponseSchema,
  MemberRemoveRequestSchema,
  StatusRequestSchema,
  StatusResponseSchema,
} from "#wire";
import { callOnce } from "./load/channel.ts";
import { Http2Channel } from "./load/http2-channel.ts";
import { awaitReady } from "./load/ready.ts";
import {
  liveDirectories,
  type RunningServer,
  type ServerProgram,
  startServer,
  urlOf,
} from "./targets.ts";

const STATUS = "/etcdserverpb.Maintenance/Status";
const MEMBER_ADD = "/etcdserverpb.Cluster/MemberAdd";
const MEMBER_LIST = "/etcdserverpb.Cluster/MemberList";
const MEMBER_REMOVE = "/etcdserverpb.Cluster/MemberRemove";
/** Long enough for a large store on a cold cache. */
const READY_SECONDS = 600;
/** The interval of readiness polls: long enough that they add little to a start's CPU time. */
const READY_RETRY_MS = 50;
const STATUS_MS = 500;
const LEADER_MS_MAX = 30_000;
/** The file system discards freed blocks in the background, after its journal has committed. */
const DISCARD_MS = 500;
/** Both servers run with etcd's default timeouts. */
const TIMEOUTS = ["--heartbeat-interval=100", "--election-timeout=1000"];

export interface MemberStatus {
  readonly isLeader: boolean;
  readonly term: bigint;
  readonly index: bigint;
  readonly appliedIndex: bigint;
  readonly storeBytes: number;
}

export class BenchMember implements TestMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly #directory: string;
  readonly #program: ServerProgram;
  readonly #flags: readonly string[];
  #starts = 0;
  #running: RunningServer | undefined;

  constructor(
    program: ServerProgram,
    place: { name: string; clientPort: number; peerPort: number; directory: string },
    flags: readonly string[],
  ) {
    this.name = place.name;
    this.clientPort = place.clientPort;
    this.peerPort = place.peerPort;
    this.#directory = place.directory;
    this.#program = program;
    this.#flags = flags;
  }

  get clientUrl(): string {
    return urlOf(this.#program, this.clientPort);
  }

  get isRunning(): boolean {
    return this.#running?.hasExited === false;
  }

  get peerUrl(): string {
    return urlOf(this.#program, this.peerPort);
  }

  get dataDirectory(): string {
    return join(this.#directory, "data");
  }

  /** The log of the last start. */
  get logPath(): string {
    return join(this.#directory, `log-${this.#starts}`);
  }

  get running(): RunningServer {
    if (this.#running === undefined) throw new Error(`${this.name} was not started`);
    return this.#running;
  }

  /** Starts the process and returns at once. */
  launch(): RunningServer {
    this.#starts += 1;
    const args = [
      ...this.#program.args,
      ...memberFlags(this, this.dataDirectory),
      ...TIMEOUTS,
      ...this.#flags,
    ];
    this.#running = startServer(this.#program, args, this.clientPort, this.logPath);
    return this.#running;
  }

  /** Resolves with the first linearizable range that succeeds, or rejects when the process ends. */
  async ready(retryMs = READY_RETRY_MS): Promise<void> {
    const { port, startedNs, ended } = this.running;
    const started = String(startedNs);
    const job = { kind: "await-ready", port, startedNs: started, retryMs } as const;
    await Promise.race([awaitReady({ ...job, timeoutSeconds: READY_SECONDS }), ended]);
  }

  async stop(): Promise<void> {
    await this.#running?.stop();
  }

  async kill(): Promise<void> {
    await this.#running?.kill();
  }

  /** Undefined if the member does not respond in time. */
  async status(): Promise<MemberStatus | undefined> {
    const bytes = await this.#ask(STATUS, encodeMessage(StatusRequestSchema, {}), STATUS_MS);
    if (bytes === undefined) return undefined;
    const status = decodeMessage(StatusResponseSchema, bytes);
    return {
      isLeader: status.leader === status.header?.memberId,
      term: status.raftTerm,
      index: status.raftIndex,
      appliedIndex: status.raftAppliedIndex,
      storeBytes: Number(status.dbSize),
    };
  }

  /** Adds a learner through this member. Undefined if the member does not respond. */
  async addLearner(peerUrl: string): Promise<readonly (readonly [string, string])[]> {
    const request = encodeMessage(MemberAddRequestSchema, {
      peerURLs: [peerUrl],
      isLearner: true,
    });
    const bytes = await this.#ask(MEMBER_ADD, request, LEADER_MS_MAX);
    if (bytes === undefined) throw new Error(`${this.name} did not add a member`);
    const { members } = decodeMessage(MemberAddResponseSchema, bytes);
    return members.map((member) => [member.name, member.peerURLs[0] ?? ""] as const);
  }

  /** Removes all learners through this member. */
  async removeLearners(): Promise<void> {
    const request = encodeMessage(MemberListRequestSchema, {});
    const bytes = await this.#ask(MEMBER_LIST, request, LEADER_MS_MAX);
    if (bytes === undefined) throw new Error(`${this.name} did not list the members`);
    for (const { ID, isLearner } of decodeMessage(MemberListResponseSchema, bytes).members) {
      if (!isLearner) continue;
      const removal = encodeMessage(MemberRemoveRequestSchema, { ID });
      if ((await this.#ask(MEMBER_REMOVE, removal, LEADER_MS_MAX)) === undefined) {
        throw new Error(`${this.name} did not remove the learner ${ID.toString(16)}`);
      }
    }
  }

  async #ask(path: string, request: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
    const channel = await Http2Channel.connect(this.clientPort).catch(() => undefined);
    if (channel === undefined) return undefined;
    try {
      const late = sleep(timeoutMs, undefined, { ref: false });
      return await Promise.race([callOnce(channel, path, request).catch(() => undefined), late]);
    } finally {
      channel.close();
    }
  }
}

export class ClusterHome implements TestCluster<BenchMember> {
  readonly #program: ServerProgram;
  readonly #directory: string;
  readonly #flags: readonly string[];
  readonly #members: BenchMember[] = [];

  private constructor(program: ServerProgram, directory: string, flags: readonly string[]) {
    this.#program = program;
    this.#directory = directory;
    this.#flags = flags;
  }

  static async make(
    program: ServerProgram,
    count: number,
    parent: string | undefined,
    flags: readonly string[] = [],
  ): Promise<ClusterHome> {
    const directory = await mkdtemp(join(parent ?? tmpdir(), "holdfast-bench-"));
    liveDirectories.add(directory);
    await settleDisk(directory);
    const home = new ClusterHome(program, directory, flags);
    const places = [];
    for (let index = 0; index < count; index += 1) places.push(await home.#place());
    const initial = places.map((place) => [place.name, urlOf(program, place.peerPort)] as const);
    for (const place of places) home.#members.push(home.#make(place, initial, "new"));
    return home;
  }

  async #place() {
    const name = `b${this.#members.length + this.#places + 1}`;
    this.#places += 1;
    const clientPort = await freePort();
    const peerPort = await freePort();
    const directory = join(this.#directory, name);
    await mkdir(directory);
    return { name, clientPort, peerPort, directory };
  }

  #places = 0;

  #make(
    place: { name: string; clientPort: number; peerPort: number; directory: string },
    initial: readonly (readonly [string, string])[],
    state: "new" | "existing",
  ): BenchMember {
    const cluster = initialCluster(initial.map(([name, peerUrl]) => ({ name, peerUrl })));
    return new BenchMember(this.#program, place, [
      `--initial-cluster=${cluster}`,
      `--initial-cluster-state=${state}`,
      ...this.#flags,
    ]);
  }

  get members(): readonly BenchMember[] {
    return this.#members;
  }

  get ports(): number[] {
    return this.#members.map((member) => member.clientPort);
  }

  get pids(): number[] {
    return this.#members.map((member) => member.running.pid);
  }

  /** Rejects when a member exits unexpectedly. */
  get ended(): Promise<never> {
    return Promise.race(this.#members.map((member) => member.running.ended));
  }

  async start(): Promise<void> {
    await startAll(this.#members);
  }

  async restart(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.stop()));
    await this.start();
  }

  leader(): Promise<BenchMember> {
    return awaitLeader(this, (member) => member.status());
  }

  /** Adds a learner with an empty disk to the cluster, without starting it or listing it here. */
  async learner(): Promise<BenchMember> {
    const place = await this.#place();
    const url = urlOf(this.#program, place.peerPort);
    const members = await (await this.leader()).addLearner(url);
    const initial = members.map(([name, peerUrl]) => [name === "" ? place.name : name, peerUrl]);
    return this.#make(place, initial as [string, string][], "existing");
  }

  /** Stops what still runs and removes the directory. */
  async remove(): Promise<void> {
    // Stop gracefully, so that CPU profiles are written.
    await Promise.all(this.#members.map((member) => member.stop()));
    await rm(this.#directory, { recursive: true, force: true }).catch(() => {
      rmSync(this.#directory, { recursive: true, force: true });
    });
    liveDirectories.delete(this.#directory);
  }
}

/** A WAL sync stalls while other files are written back, or their deleted blocks are discarded. */
export async function settleDisk(directory = tmpdir()): Promise<void> {
  execFileSync("sync", ["--file-system", directory]);
  await pause(DISCARD_MS);
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
