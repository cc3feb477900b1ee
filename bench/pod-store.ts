/** Grows a store of Kubernetes pods in steps, and measures an operator's tasks at each size. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import {
  decodeRangeResponse,
  emptyRangeRequest,
  encodeMessage,
  encodeRangeRequest,
  HashKVRequestSchema,
  marshal,
} from "#wire";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { QUOTA_BYTES } from "./cases.ts";
import { type BenchMember, ClusterHome, type MemberStatus, pause } from "./cluster-home.ts";
import { evictFromPageCache, freeBytes, usedBytes } from "./disk.ts";
import { callOnce, type Channel, KV_RANGE } from "./load/channel.ts";
import { Http2Channel } from "./load/http2-channel.ts";
import { KubeObjects } from "./load/kube-objects.ts";
import { PauseProbe, type ProbeResult } from "./load/pause-probe.ts";
import { ownCpuMicros } from "./load/request-run.ts";
import { PodMaker } from "./pods.ts";
import { PeakWatch, readCpuMicros, readMemory } from "./process-stats.ts";
import { startTable, table } from "./report.ts";
import { etcdProgram, type ServerProgram, urlOf } from "./targets.ts";

export const POD_TARGETS = ["etcd", "holdfast", "compressed"] as const;
export const TASKS = ["start", "hash", "save", "restore", "defrag", "learner"] as const;
type Task = (typeof TASKS)[number];
type Target = (typeof POD_TARGETS)[number];

export interface PodPlan {
  /** In ascending order. */
  readonly gigabytes: readonly number[];
  readonly targets: readonly Target[];
  readonly tasks: readonly Task[];
  readonly holdfast: ServerProgram;
  readonly directory: string;
}

const HASH_KV = "/etcdserverpb.Maintenance/HashKV";
const DEFRAGMENT = "/etcdserverpb.Maintenance/Defragment";
/** The largest store that etcd's maintainers advise. */
const ETCD_GIGABYTES_MAX = 8;
/** Upper estimates of the disk space for each byte of keys and values. */
const DISK_FACTORS: Record<Target, number> = { etcd: 1.5, holdfast: 1.5, compressed: 0.8 };
const WAL_BYTES = 2e9;
/** A run stops when less disk space is left. */
const RESERVE_BYTES = 1e9;
const PUTS_PER_TXN = 16;
/**
 * The last pods of a step are written one by one. The log that a member keeps and replays, which is
 * at most this many entries by default, then has entries of the size that a real cluster's has.
 */
const SINGLE_PUTS = 15_000;
const POLL_MS = 100;
const STATUS_ATTEMPTS = 100;
const CATCH_UP_MS_MAX = 3_600_000;

const HEAD = [
  "target    ",
  "GB  ",
  "task      ",
  "wall    ",
  "CPU     ",
  "longest pause",
  "anonymous",
  "store   ",
  "on disk ",
  "details",
];

const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;
const gb = (bytes: number): string => `${(bytes / 1e9).toFixed(1)} GB`;
const ms = (value = Number.NaN): string => `${value.toFixed(0)} ms`;
const seconds = (value: number): string => `${value.toFixed(2)} s`;

interface Costs {
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
  /** The peak. */
  readonly anonymousBytes: number;
  readonly probe?: ProbeResult;
}

function sizesOf(plan: PodPlan, target: Target): readonly number[] {
  return plan.gigabytes.filter((size) => target !== "etcd" || size <= ETCD_GIGABYTES_MAX);
}

/** Why the plan cannot run on this machine, or undefined if it can. */
export function podRefusal(plan: PodPlan): string | undefined {
  const { skip } = etcdBinaries("3.7");
  if (plan.targets.includes("etcd") && skip !== false) return skip;
  if (!existsSync(plan.directory)) return `--directory: ${plan.directory} does not exist`;
  const free = freeBytes(plan.directory);
  for (const target of plan.targets) {
    const size = sizesOf(plan, target).at(-1) ?? 0;
    const needed = size * 1e9 * DISK_FACTORS[target] + WAL_BYTES + RESERVE_BYTES;
    if (needed <= free) continue;
    return (
      `${size} GB of pods need about ${gb(needed)} of disk for the target "${target}", but ` +
      `${plan.directory} has ${gb(free)} free. Choose smaller sizes or another --directory.`
    );
  }
  return undefined;
}

/** Prints each row as soon as it is measured, and at the end the wall times side by side. */
export async function measureTasks(plan: PodPlan): Promise<void> {
  const programs: Record<Target, ServerProgram> = {
    etcd: etcdProgram(etcdBinaries("3.7").etcd),
    holdfast: plan.holdfast,
    compressed: { ...plan.holdfast, args: [...plan.holdfast.args, "--value-compression"] },
  };
  const maker = new PodMaker();
  const print = startTable(HEAD);
  const walls = new Map<string, string[]>();
  for (const [column, target] of plan.targets.entries()) {
    const sizes = sizesOf(plan, target);
    const quota = Math.ceil(Math.max(QUOTA_BYTES, 3e9 * (sizes.at(-1) ?? 0)));
    const flags = [`--quota-backend-bytes=${quota}`];
    const home = await ClusterHome.make(programs[target], 1, plan.directory, flags);
    const probe = new PauseProbe();
    try {
      await home.start();
      const store = new PodStore({ plan, home, probe, maker, tools: toolsOf(plan, target) });
      for (const size of plan.gigabytes) {
        const printRow = (cells: readonly string[]): void => {
          print([target, `${size}`, ...cells]);
          const [task, wall = ""] = cells;
          const name = `${size} GB, ${task}`;
          walls.set(name, (walls.get(name) ?? plan.targets.map(() => "")).with(column, wall));
        };
        if (sizes.includes(size)) await store.measureAt(size * 1e9, printRow);
        else printRow(skipped("all", `etcd is measured up to ${ETCD_GIGABYTES_MAX} GB`));
      }
    } finally {
      await probe.close();
      await home.remove();
    }
  }
  const rows = [...walls].map(([name, cells]) => [name, ...cells]);
  process.stdout.write(`\n${table(["wall time", ...plan.targets], rows)}\n\n`);
}

/** A program, with the arguments that come before its command. */
type Tool = readonly [string, ...string[]];

interface Tools {
  readonly ctl: Tool;
  readonly utl: Tool;
}

function toolsOf({ holdfast: { command } }: PodPlan, target: Target): Tools {
  const { etcdctl, etcdutl } = etcdBinaries("3.7");
  if (target === "etcd") return { ctl: [etcdctl], utl: [etcdutl] };
  return { ctl: [command, "ctl"], utl: [command, "utl"] };
}

interface PodStoreParts {
  readonly plan: PodPlan;
  readonly home: ClusterHome;
  readonly probe: PauseProbe;
  readonly maker: PodMaker;
  readonly tools: Tools;
}

function skipped(task: string, why: string): string[] {
  return [task, ...HEAD.slice(3, -1).fill(""), `skipped: ${why}`];
}

class PodStore {
  readonly #plan: PodPlan;
  readonly #home: ClusterHome;
  readonly #member: BenchMember;
  readonly #probe: PauseProbe;
  readonly #maker: PodMaker;
  readonly #tools: Tools;
  readonly #pods: KubeObjects;
  #dataBytes = 0;
  #print: (cells: readonly string[]) => void = () => {};

  constructor({ plan, home, probe, maker, tools }: PodStoreParts) {
    this.#tools = tools;
    this.#plan = plan;
    this.#home = home;
    this.#member = home.members[0] as BenchMember;
    this.#probe = probe;
    this.#maker = maker;
    this.#pods = new KubeObjects(maker);
  }

  async measureAt(dataBytes: number, print: (cells: readonly string[]) => void): Promise<void> {
    const { tasks } = this.#plan;
    this.#print = print;
    await this.#load(dataBytes);
    if (tasks.includes("start"))
      await this.#report("start", await this.#restart(), "after SIGTERM");
    if (tasks.includes("hash")) await this.#hash();
    if (tasks.includes("save") || tasks.includes("restore")) await this.#saveAndRestore();
    if (tasks.includes("defrag")) await this.#defragment();
    if (tasks.includes("learner")) await this.#addLearner();
  }

  async #load(dataBytes: number): Promise<void> {
    const bytesBefore = this.#dataBytes;
    let count = this.#pods.count;
    for (; this.#dataBytes < dataBytes; count += 1) this.#dataBytes += this.#maker.bytesOf(count);
    const ownBefore = ownCpuMicros();
    const costs = await this.#measure(async (channel) => {
      await this.#pods.growTo(channel, count - SINGLE_PUTS, PUTS_PER_TXN);
      await this.#pods.growTo(channel, count, 1);
    });
    const added = this.#dataBytes - bytesBefore;
    const generatorSpeed = mb((added / (ownCpuMicros() - ownBefore)) * 1e6);
    const details = `${count} pods, ${mb(added / costs.wallSeconds)}/s`;
    await this.#report("load", costs, `${details}; generator ${generatorSpeed} per CPU second`);
  }

  async #hash(): Promise<void> {
    await this.#restart();
    const request = encodeMessage(HashKVRequestSchema, {});
    await this.#report(
      "hash",
      await this.#measure((channel) => callOnce(channel, HASH_KV, request)),
    );
  }

  async #saveAndRestore(): Promise<void> {
    const { tasks } = this.#plan;
    if (!this.#hasSpace("save", 2.5 * this.#dataBytes)) return;
    await this.#restart();
    const directory = join(dirname(this.#member.dataDirectory), "snapshot");
    const file = join(directory, "snapshot.db");
    mkdirSync(directory);
    try {
      const save = await this.#measure(() => this.#ctl("snapshot", "save", file));
      if (tasks.includes("save")) await this.#report("save", save, mb(statSync(file).size));
      if (!tasks.includes("restore")) return;
      evictFromPageCache(directory);
      const args = ["snapshot", "restore", file, `--data-dir=${join(directory, "restored")}`];
      await this.#report("restore", await this.#measure(() => this.#run(this.#tools.utl, args)));
    } finally {
      rmSync(directory, { recursive: true });
      // Freeing the blocks must not delay the next task.
      await this.#run(["sync"], ["--file-system", this.#member.dataDirectory]);
    }
  }

  async #defragment(): Promise<void> {
    if (!this.#hasSpace("defrag", (await this.#status()).storeBytes)) return;
    await this.#restart();
    const costs = await this.#measure((channel) => callOnce(channel, DEFRAGMENT, Buffer.alloc(0)));
    await this.#report("defrag", costs);
  }

  #ctl(...args: string[]): Promise<unknown> {
    const endpoint = urlOf(this.#plan.holdfast, this.#member.clientPort);
    return this.#run(this.#tools.ctl, [`--endpoints=${endpoint}`, ...args]);
  }

  #run([program, ...first]: Tool, args: readonly string[]): Promise<unknown> {
    const env = this.#plan.holdfast.environment;
    return promisify(execFile)(program, [...first, ...args], { env });
  }

  /** Prints that the task is skipped, if it is. */
  #hasSpace(task: string, bytes: number): boolean {
    const needed = bytes + RESERVE_BYTES;
    const free = freeBytes(this.#plan.directory);
    if (needed <= free) return true;
    this.#print(skipped(task, `it needs ${gb(needed)}, and ${gb(free)} are free`));
    return false;
  }

  async #addLearner(): Promise<void> {
    if (!this.#hasSpace("learner", usedBytes(this.#member.dataDirectory))) return;
    await this.#restart();
    const learner = await this.#home.learner();
    const goal = (await this.#status()).index;
    const stopped = new AbortController();
    const startMs = Date.now();
    try {
      // The puts are needed: after a snapshot, etcd's learner may not serve before the next write.
      const costs = await this.#measure(
        () => Promise.race([learner.launch().ended, this.#caughtUp(learner, goal, stopped.signal)]),
        true,
      );
      const { pid } = learner.running;
      const installed = /"ts":"([^"]+)".*"applied snapshot"/.exec(
        readFileSync(learner.logPath, "utf8"),
      );
      const details = [
        ...(installed === null
          ? []
          : [
              `snapshot applied after ${seconds((Date.parse(installed[1] ?? "") - startMs) / 1000)}`,
            ]),
        `put p99 ${ms(costs.probe?.putP99Ms)}`,
        `the learner: ${seconds(readCpuMicros(pid) / 1e6)} of CPU`,
        `${mb(readMemory(pid).anonymousBytes)} anonymous`,
        `${mb(usedBytes(learner.dataDirectory))} on disk`,
      ];
      await this.#report("learner", costs, details.join(", "));
    } finally {
      stopped.abort();
      await learner.kill();
      rmSync(learner.dataDirectory, { recursive: true, force: true });
    }
    await this.#member.removeLearners();
  }

  /** Resolves when the learner has applied the index `goal` and has served the newest pod. */
  async #caughtUp(learner: BenchMember, goal: bigint, signal: AbortSignal): Promise<void> {
    const deadlineMs = performance.now() + CATCH_UP_MS_MAX;
    while (((await learner.status())?.appliedIndex ?? 0n) < goal) {
      signal.throwIfAborted();
      if (performance.now() > deadlineMs)
        throw new Error("the learner did not catch up in an hour");
      await pause(POLL_MS);
    }
    const key = this.#maker.keyOf(this.#pods.count - 1);
    const request = marshal(encodeRangeRequest, {
      ...emptyRangeRequest(),
      key,
      serializable: true,
    });
    const channel = await Http2Channel.connect(learner.clientPort);
    const response = await callOnce(channel, KV_RANGE, request).finally(() => channel.close());
    if (decodeRangeResponse(response).count !== 1) throw new Error(`the learner lacks ${key}`);
  }

  /**
   * Gives the next task a new process and a cold page cache. The costs are those from its start to
   * a linearizable read.
   */
  async #restart(): Promise<Costs> {
    await this.#member.stop();
    evictFromPageCache(this.#member.dataDirectory);
    const { pid, startedNs } = this.#member.launch();
    const memory = new PeakWatch(pid, POLL_MS);
    await this.#member.ready();
    return {
      wallSeconds: Number(process.hrtime.bigint() - startedNs) / 1e9,
      cpuSeconds: readCpuMicros(pid) / 1e6,
      anonymousBytes: memory.stop(),
    };
  }

  /** Rejects if the member ends or the disk is nearly full. */
  async #measure(work: (channel: Channel) => Promise<unknown>, hasPuts = false): Promise<Costs> {
    const { pid, port, ended } = this.#member.running;
    const { directory } = this.#plan;
    const channel = await Http2Channel.connect(port);
    await this.#probe.start({ port, hasPuts });
    const memory = new PeakWatch(pid, POLL_MS);
    const diskFull = Promise.withResolvers<never>();
    const diskTimer = setInterval(() => {
      if (freeBytes(directory) >= RESERVE_BYTES) return;
      diskFull.reject(new Error(`stopped: ${directory} has less than ${gb(RESERVE_BYTES)} free`));
    }, POLL_MS);
    try {
      const [startMs, startMicros] = [performance.now(), readCpuMicros(pid)];
      await Promise.race([work(channel), ended, diskFull.promise]);
      return {
        wallSeconds: (performance.now() - startMs) / 1000,
        cpuSeconds: (readCpuMicros(pid) - startMicros) / 1e6,
        anonymousBytes: memory.stop(),
        probe: await this.#probe.stop(),
      };
    } finally {
      clearInterval(diskTimer);
      channel.close();
    }
  }

  async #status(): Promise<MemberStatus> {
    for (let attempt = 0; attempt < STATUS_ATTEMPTS; attempt += 1) {
      const status = await this.#member.status();
      if (status !== undefined) return status;
      await pause(POLL_MS);
    }
    throw new Error("the member does not report its status");
  }

  async #report(task: string, costs: Costs, details = ""): Promise<void> {
    this.#print([
      task,
      seconds(costs.wallSeconds),
      seconds(costs.cpuSeconds),
      costs.probe === undefined ? "" : ms(costs.probe.pauseMs),
      mb(costs.anonymousBytes),
      mb((await this.#status()).storeBytes),
      mb(usedBytes(this.#member.dataDirectory)),
      details,
    ]);
  }
}
