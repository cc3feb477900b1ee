/**
 * `node test/standalone/qualify/soak.ts --hours H [--seed N]`: three real members under a
 * Kubernetes-shaped load and faults. It fails on a lost write, a wrong watch, an alarm, members
 * that differ, a member that exits, or growth of threads, memory, descriptors or disk use.
 *
 * A restart would hide a leak, so the first member is only frozen and cut off, never restarted.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "#base";
import { flagsOf, positive } from "../../support/harness/arguments.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { LAUNCHER_ENV } from "../../support/harness/process.ts";
import { compressionFlagsOf } from "../../support/harness/compression.ts";
import {
  type FaultSite,
  PROCESS_FAULTS,
  type ProcessFault,
} from "../../process/robustness/process-faults.ts";
import { growthOf } from "./growth.ts";
import { KubernetesLoad } from "./kubernetes-load.ts";

const USAGE = "node test/standalone/qualify/soak.ts --hours H [--seed N]";
const SAMPLE_PERIOD_MS = 5_000;
const FAULT_PAUSE_MAX_MS = 40_000;
/** In a shorter run, the heap and the WAL do not reach their steady size. */
const HOURS_MIN = 0.5;
const WRITES_PER_SECOND_MIN = 10;
const MIB = 2 ** 20;

function statusField({ server }: ClusterMember, name: string): number {
  const status = readFileSync(`/proc/${server.pid}/status`, "utf8");
  return Number(new RegExp(`${name}:\\s*(\\d+)`).exec(status)?.[1]);
}

/**
 * The two prefetch threads start whenever the kernel evicts pages of the store, which a run does
 * not control. So the threads are counted first, and each new one may use `perThread` more.
 */
const RESOURCES = [
  {
    name: "threads",
    slack: 2,
    tolerance: 1,
    perThread: 0,
    measure: (member: ClusterMember): number => statusField(member, "Threads"),
  },
  {
    name: "memory (MiB, without the mapped store)",
    slack: 10,
    perThread: 16,
    measure: (member: ClusterMember): number => statusField(member, "RssAnon") / 1024,
  },
  {
    name: "descriptors",
    slack: 5,
    perThread: 5,
    measure: ({ server }: ClusterMember): number => readdirSync(`/proc/${server.pid}/fd`).length,
  },
  {
    name: "disk (MiB)",
    // The WAL grows and shrinks by whole segments.
    slack: 64,
    perThread: 0,
    // du fails on a file that is deleted meanwhile, but still prints the total.
    measure: ({ dataDirectory }: ClusterMember): number =>
      Number.parseInt(spawnSync("du", ["-sB1", dataDirectory], { encoding: "utf8" }).stdout, 10) /
      MIB,
  },
];

const WITHOUT_RESTART_OF_FIRST = new Set(["freeze", "partition", "flap", "narrow", "replace"]);
const FAULTS: readonly ProcessFault[] = [
  ...PROCESS_FAULTS.filter(({ name }) => WITHOUT_RESTART_OF_FIRST.has(name)),
  {
    name: "kill",
    missing: () => false,
    strike: async ({ cluster, prng, lengthMaxMs }) => {
      const member = prng.pick(cluster.members.slice(1));
      await member.kill();
      await sleep(prng.below(lengthMaxMs));
      await member.start(120_000);
    },
  },
  {
    name: "moveLeader",
    missing: () => false,
    strike: ({ cluster, prng }) => cluster.moveLeader(prng.pick(cluster.members)),
  },
];

const flags = flagsOf(
  { hours: { type: "string", default: "1" }, seed: { type: "string", default: "1" } },
  USAGE,
);
const hours = positive("hours", flags.hours, USAGE);
const prng = new Prng(positive("seed", flags.seed, USAGE));
const network = namespacesMissing() === false ? new NamespaceNetwork() : undefined;
const cluster = await ProcessCluster.start("holdfast", {
  members: 3,
  flags: ["--max-wals=2"],
  env: LAUNCHER_ENV,
  flagsOf: compressionFlagsOf("holdfast"),
  ...(network && { network }),
});
const first = cluster.member(0);
const load = new KubernetesLoad(
  () => cluster.members.map(({ clientUrl }) => clientUrl),
  new Prng(prng.uint32()),
);
const nothing = (): void => undefined;
const site: FaultSite = {
  cluster,
  network,
  prng,
  smallDisk: undefined,
  failpoints: undefined,
  lengthMaxMs: 8_000,
  say: nothing,
  hide: nothing,
  reveal: nothing,
};
const faults = FAULTS.filter((fault) => fault.missing(site) === false);
const skipped = FAULTS.filter((fault) => !faults.includes(fault)).map(
  (fault) => `${fault.name} (${fault.missing(site)})`,
);
const struck = new Map<string, number>();
const problems: string[] = [];
const samples: number[][] = [];
const sampler = setInterval(() => {
  if (first.isRunning) samples.push(RESOURCES.map(({ measure }) => measure(first)));
}, SAMPLE_PERIOD_MS);

try {
  const endMs = performance.now() + hours * 3_600_000;
  while (performance.now() < endMs && load.problems.length === 0) {
    await sleep(prng.below(FAULT_PAUSE_MAX_MS));
    const exited = cluster.members.find(({ isRunning }) => !isRunning);
    if (exited !== undefined) throw new Error(`${exited.name} exited:\n${exited.server.tail()}`);
    const { name, strike } = prng.pick(faults);
    console.error(
      `${new Date().toISOString()} ${name}; ${samples.at(-1)?.map(Math.round).join(" ")}`,
    );
    await strike(site);
    struck.set(name, (struck.get(name) ?? 0) + 1);
  }
  clearInterval(sampler);
  await load.stop();
  await Promise.all(cluster.members.map(({ server }) => server.ready()));
  // Leases that expire later would change the hash between two members.
  const { leases } = await first.client.must(METHODS.leaseLeases, {});
  for (const { id } of leases) await first.client.call(METHODS.leaseRevoke, { id });
  await cluster.assertAlike();
  const { alarms } = await first.client.must(METHODS.alarm, {});
  if (alarms.length > 0) problems.push(`${alarms.length} alarms are raised`);
} catch (error) {
  problems.push(String(error));
} finally {
  clearInterval(sampler);
  await load.stop();
  await cluster.dispose();
}

const listed = (counts: Iterable<[string, number]>): string =>
  [...counts].map(([name, count]) => `${name} ${count}`).join(", ");
console.log(`load: ${listed(Object.entries(load.counts))}`);
console.log(`faults: ${listed(struck)}; skipped: ${skipped.join(", ") || "none"}`);
problems.push(...load.problems);
if (load.counts.writes < hours * 3_600 * WRITES_PER_SECOND_MIN) problems.push("too few writes");
if (hours < HOURS_MIN) problems.push(`a soak needs ${HOURS_MIN} hours to show growth`);
let newThreads = 0;
for (const [at, resource] of samples.length < 3 ? [] : RESOURCES.entries()) {
  const { name, slack, perThread, tolerance } = resource;
  const { before, after, isGrowing } = growthOf(
    samples.map((row) => row[at] as number),
    slack + perThread * newThreads,
    tolerance,
  );
  if (name === "threads") newThreads = Math.max(0, after - before);
  console.log(`${name}: ${Math.round(before)}, then ${Math.round(after)}`);
  if (isGrowing) problems.push(`${name} grows`);
}
for (const problem of problems) console.log(`problem: ${problem}`);
process.exit(problems.length === 0 ? 0 : 1);
