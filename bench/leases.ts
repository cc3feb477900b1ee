/** The highest rate at which the nodes of a large Kubernetes cluster can renew their Leases. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import { encodeCompactionRequest, marshal } from "#wire";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { ClusterHome } from "./cluster-home.ts";
import { callOnce, type Channel, KV_COMPACT } from "./load/channel.ts";
import { Http2Channel } from "./load/http2-channel.ts";
import { KubeObjects } from "./load/kube-objects.ts";
import { KubeUpdates } from "./load/kube-updates.ts";
import { namesOf } from "./name-list.ts";
import { NODE_LEASES } from "./node-leases.ts";
import { type StageProfile, stageMicros, STAGES } from "./profile-stages.ts";
import { unbundled } from "./profile-summary.ts";
import { highestSustained, nextRate, type RateStep } from "./rate-search.ts";
import { startTable, table } from "./report.ts";
import {
  abandonAllOnSignals,
  etcdProgram,
  holdfastProgram,
  liveDirectories,
  type ServerProgram,
} from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const USAGE = `npm run build && node bench/leases.ts [options]
  --targets a,b    etcd, holdfast (default: both)
  --members N      1 or 3 (default 3)
  --nodes N        Lease objects (default 130000)
  --rate N         renewals a second in the first step (default 1500)
  --steps N        the most rates to try for each target (default 7)
  --seconds N      the measured time of a step (default 15)
  --no-profile     leave out the shares of Holdfast's main thread
  --holdfast FILE  the program to measure (default bin/holdfast)
  --directory DIR  where the data directories are made (default: the temporary directory)`;

const flags = flagsOf(
  {
    targets: { type: "string", default: "etcd,holdfast" },
    members: { type: "string", default: "3" },
    nodes: { type: "string", default: "130000" },
    // A refused write ends the run, so the search starts below what an overloaded etcd refuses.
    rate: { type: "string", default: "1500" },
    steps: { type: "string", default: "7" },
    seconds: { type: "string", default: "15" },
    "no-profile": { type: "boolean", default: false },
    holdfast: {
      type: "string",
      default: fileURLToPath(new URL("../bin/holdfast", import.meta.url)),
    },
    directory: { type: "string", default: tmpdir() },
  },
  USAGE,
);
const TARGETS = namesOf("targets", flags.targets, ["etcd", "holdfast"], USAGE);
if (!["1", "3"].includes(flags.members)) misused("--members must be 1 or 3", USAGE);
const NODES = Math.ceil(positive("nodes", flags.nodes, USAGE));
const FIRST_RATE = positive("rate", flags.rate, USAGE);
const STEPS_MAX = positive("steps", flags.steps, USAGE);
const SECONDS = positive("seconds", flags.seconds, USAGE);

const P99_MS_MAX = 100;
/** A step also fails if its events take this long after its last response. */
const WATCH_LAG_MS_MAX = 1_000;
/** One for each kube-apiserver. */
const CONNECTIONS = 3;
/** etcd refuses writes when 5 000 wait to be applied. Later ones wait here, and their time runs. */
const IN_FLIGHT_MAX = 4_096;
const PUTS_PER_TXN = 100;
/** kube-apiserver compacts every 5 minutes. Here it is more often, so that every step has some. */
const COMPACTION_MS = (SECONDS * 1000) / 3;
const SATURATED = 0.85;

interface Step extends RateStep {
  readonly cells: readonly string[];
  /** Why the step says nothing about the server's own limit; empty if it does. */
  readonly caveat: string;
}

const percent = (share: number): string => `${(share * 100).toFixed(0)} %`;
/** The CPU time of all processes of the machine. */
const busyMs = (): number =>
  cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
const nowMicros = (): number => Number(process.hrtime.bigint() / 1000n);

/** Compacts to the revision of the period before, until the returned function is called. */
function startCompacting(channel: Channel, updates: KubeUpdates): () => Promise<unknown> {
  let [compacted, revision] = [0, 0];
  const calls: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    if (revision > compacted) {
      const request = marshal(encodeCompactionRequest, { revision, physical: false });
      calls.push(callOnce(channel, KV_COMPACT, request));
    }
    [compacted, revision] = [revision, updates.watchedRevision];
  }, COMPACTION_MS);
  return () => {
    clearInterval(timer);
    return Promise.all(calls);
  };
}

async function runStep(home: ClusterHome, updates: KubeUpdates, rate: number): Promise<Step> {
  const load = { clients: IN_FLIGHT_MAX, rate, warmupSeconds: SECONDS / 5, seconds: SECONDS };
  const delays = monitorEventLoopDelay({ resolution: 5 });
  delays.enable();
  const busyBefore = busyMs();
  const before = performance.eventLoopUtilization();
  const figures = await Promise.race([updates.run(load, home.pids), home.ended]);
  const { utilization, active, idle } = performance.eventLoopUtilization(before);
  delays.disable();
  const { throughput = 0, p50 = 0, p99 = 0, cpu = 0, gap = 0 } = figures;
  const machine = (busyMs() - busyBefore) / ((active + idle) * cpus().length);
  const isSustained = p99 < P99_MS_MAX && throughput > 0.95 * rate && gap < WATCH_LAG_MS_MAX;
  let caveat = "";
  if (utilization > SATURATED || delays.percentile(99) / 1e6 > P99_MS_MAX / 2) {
    caveat = "the generator was the limit";
  } else if (machine > SATURATED) caveat = "all cores were busy";
  const cells = [
    ...[rate, throughput].map((each) => `${each.toFixed(0)}/s`),
    ...[p50, p99, gap].map((each) => `${each.toFixed(1)} ms`),
    `${cpu.toFixed(0)} us`,
    ...[utilization, machine].map(percent),
    isSustained ? "sustained" : `failed${caveat === "" ? "" : `: ${caveat}`}`,
  ];
  return { rate, throughput, isSustained, cells, caveat };
}

/** Starts a cluster, creates the Leases and warms up at `warmupRate`, and then calls `use`. */
async function withLeases<T>(
  program: ServerProgram,
  warmupRate: number,
  use: (step: (rate: number) => Promise<Step>, home: ClusterHome) => Promise<T>,
): Promise<T> {
  const home = await ClusterHome.make(program, Number(flags.members), flags.directory);
  await home.start();
  const channel = await Http2Channel.connect(home.ports[0] as number);
  const leases = new KubeObjects(NODE_LEASES);
  await leases.growTo(channel, NODES, PUTS_PER_TXN);
  // Nodes renew in turn, and not in key order. The stride is a prime above any number of nodes.
  let node = 0;
  const pick = (): number => (node = (node + 2_654_435_761) % NODES);
  const updates = await KubeUpdates.connect(leases, home.ports, CONNECTIONS, pick);
  const stopCompacting = startCompacting(channel, updates);
  const warmup = { clients: 256, rate: warmupRate, warmupSeconds: 0, seconds: SECONDS / 2 };
  await updates.run(warmup, []);
  const result = await use((rate) => runStep(home, updates, rate), home);
  await stopCompacting();
  updates.close();
  channel.close();
  await home.remove();
  return result;
}

/** Prints each step and the result, and returns the highest sustained rate, or 0. */
function search(program: ServerProgram): Promise<number> {
  return withLeases(program, FIRST_RATE, async (step) => {
    console.log(`${program.title}, ${flags.members} member(s), ${NODES} nodes:\n`);
    const print = startTable([
      ...["rate    ", "achieved", "p50       ", "p99       ", "watch lag ", "CPU per write"],
      ...["generator", "all cores", "result"],
    ]);
    const steps: Step[] = [];
    let rate: number | undefined = FIRST_RATE;
    for (; rate !== undefined && steps.length < STEPS_MAX; rate = nextRate(steps)) {
      const result = await step(rate);
      steps.push(result);
      print(result.cells);
    }
    const highest = highestSustained(steps);
    const [above] = steps.filter((each) => each.rate > highest).toSorted((a, b) => a.rate - b.rate);
    const bound =
      above === undefined
        ? "no higher rate was tried"
        : `${above.rate}/s failed (${above.caveat || "the server was the limit"})`;
    const found = highest === 0 ? "none" : `${highest}/s`;
    console.log(`\nHighest rate with p99 under ${P99_MS_MAX} ms: ${found}; ${bound}.\n`);
    return highest;
  });
}

/** Profiles a new cluster, because the profiler would slow the search down. */
async function printStages(rate: number): Promise<void> {
  const directory = mkdtempSync(join(flags.directory, "holdfast-profiles-"));
  liveDirectories.add(directory);
  const program = withTls(holdfastProgram(flags.holdfast, directory), tls);
  const { roles, from, to } = await withLeases(program, rate, async (step, home) => {
    const leader = await home.leader();
    const follower = home.members.filter((member) => member !== leader).slice(0, 1);
    const startMicros = nowMicros();
    await step(rate);
    const endMicros = nowMicros();
    if ((await home.leader()) !== leader) throw new Error("the leader changed during the profile");
    const pids = [leader, ...follower].map((member) => member.running.pid);
    return { roles: pids, from: startMicros, to: endMicros };
  });
  const columns = roles.map((pid) => {
    // The name has the process and the thread, which is 0 for the main thread.
    const name = readdirSync(directory).find((each) => each.includes(`.${pid}.0.`));
    if (name === undefined) throw new Error(`process ${pid} wrote no CPU profile`);
    const profile = JSON.parse(readFileSync(join(directory, name), "utf8")) as StageProfile;
    const micros = stageMicros({ ...profile, ...unbundled(profile) }, from, to);
    const busy = [...micros.values()].reduce((sum, each) => sum + each, 0);
    const shares = STAGES.map((stage) => (micros.get(stage) ?? 0) / busy);
    return [...shares, busy / (to - from)].map(percent);
  });
  rmSync(directory, { recursive: true });
  const rows = [...STAGES, "busy, of all time"].map((title, row) => [
    title,
    ...columns.map((column) => column[row] as string),
  ]);
  const head = [`main thread at ${rate}/s`, ...["leader", "follower"].slice(0, roles.length)];
  console.log(`${table(head, rows)}\n`);
}

const etcd = etcdBinaries("3.7");
if (TARGETS.includes("etcd") && etcd.skip !== false) misused(etcd.skip, USAGE);
// This also cleans up after an error, which ends the run.
abandonAllOnSignals();
const tls = setUpTls();
for (const target of TARGETS) {
  const program =
    target === "etcd" ? etcdProgram(etcd.etcd) : holdfastProgram(flags.holdfast, undefined);
  const rate = await search(withTls(program, tls));
  if (target === "holdfast" && !flags["no-profile"]) await printStages(rate || FIRST_RATE);
}
