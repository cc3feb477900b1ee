/** How long members of etcd 3.7 and Holdfast take to start, and the CPU time that it costs. */
import { execFile } from "node:child_process";
import { connect } from "node:net";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { type BenchMember, ClusterHome, pause } from "./cluster-home.ts";
import { namesOf } from "./name-list.ts";
import { readMemory, sumCpuMicros } from "./process-stats.ts";
import { median } from "./ratio.ts";
import { startTable } from "./report.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";

const HOLDFAST = fileURLToPath(new URL("../bin/holdfast", import.meta.url));
const USAGE = `npm run build && node bench/starts.ts [options]
  --members a,b    cluster sizes: 1, 3 (default: both)
  --rounds N       starts of each kind on each server (default 5)
  --targets a,b    "etcd", or the path of a bin/holdfast (default: etcd and this checkout)
  --directory DIR  where the data directories are made (default: the temporary directory)`;

const flags = flagsOf(
  {
    members: { type: "string", default: "1,3" },
    rounds: { type: "string", default: "5" },
    targets: { type: "string", default: `etcd,${HOLDFAST}` },
    directory: { type: "string" },
  },
  USAGE,
);
const SIZES = namesOf("members", flags.members, ["1", "3"], USAGE).map(Number);
const ROUNDS = positive("rounds", flags.rounds, USAGE);
const TARGETS = flags.targets.split(",");
const { etcd, etcdctl, skip } = etcdBinaries("3.7");
if (skip !== false && TARGETS.includes("etcd")) misused(skip, USAGE);
const POLL_MS = 5;

/** Milliseconds until the peer ports listen and until reads succeed, of CPU time, and RSS in MB. */
type Sample = readonly number[];

async function untilListening(port: number): Promise<void> {
  const isOpen = (): Promise<boolean> =>
    new Promise((settle) => {
      const socket = connect(port, "127.0.0.1", () => settle(socket.destroy().destroyed));
      socket.on("error", () => settle(false));
    });
  while (!(await isOpen())) await pause(POLL_MS);
}

async function start(members: readonly BenchMember[]): Promise<Sample> {
  const startedMs = performance.now();
  const running = members.map((member) => member.launch());
  const listening = Promise.all(members.map(({ peerPort }) => untilListening(peerPort)));
  await Promise.race([listening, ...running.map(({ ended }) => ended)]);
  const listeningMs = performance.now() - startedMs;
  await Promise.all(members.map((member) => member.ready(POLL_MS)));
  const pids = running.map(({ pid }) => pid);
  return [
    listeningMs,
    performance.now() - startedMs,
    sumCpuMicros(pids) / 1000 / pids.length,
    Math.max(...pids.map((pid) => readMemory(pid).rssBytes)) / 2 ** 20,
  ];
}

async function timeCommand(target: string, port: number): Promise<Sample> {
  const words = ["get", "key", `--endpoints=127.0.0.1:${port}`];
  const [command, args] = target === "etcd" ? [etcdctl, words] : [target, ["ctl", ...words]];
  const startedMs = performance.now();
  await promisify(execFile)(command, args, { env: { PATH: process.env["PATH"] } });
  return [Number.NaN, performance.now() - startedMs];
}

async function runRound(target: string, size: number): Promise<Map<string, Sample>> {
  const program =
    target === "etcd" ? etcdProgram(etcd) : holdfastProgram(resolve(target), undefined);
  const home = await ClusterHome.make(program, size, flags.directory);
  const samples = new Map<string, Sample>();
  try {
    samples.set(`${size} new`, await start(home.members));
    const leader = await home.leader();
    const follower = home.members.find((member) => member !== leader);
    if (follower === undefined) {
      samples.set("ctl get", await timeCommand(target, leader.clientPort));
    } else {
      await follower.kill();
      samples.set(`1 of ${size} killed`, await start([follower]));
    }
    await Promise.all(home.members.map((member) => member.kill()));
    samples.set(`${size} killed`, await start(home.members));
    await Promise.all(home.members.map((member) => member.kill()));
    return samples;
  } finally {
    await home.remove();
  }
}

abandonAllOnSignals();
const COLUMNS = ["peer port, ms", "first read, ms", "CPU, ms", "RSS, MB"];
const print = startTable(["members      ", ...COLUMNS, "target"]);
for (const size of SIZES) {
  const rounds = TARGETS.map((): Map<string, Sample>[] => []);
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [at, target] of TARGETS.entries()) rounds[at]?.push(await runRound(target, size));
  }
  for (const row of rounds[0]?.[0]?.keys() ?? []) {
    for (const [at, target] of TARGETS.entries()) {
      const cells = COLUMNS.map((_, column) => {
        const value = median((rounds[at] ?? []).map((it) => it.get(row)?.[column] ?? Number.NaN));
        return Number.isNaN(value) ? "" : value.toFixed(0);
      });
      print([row, ...cells, target === HOLDFAST ? "Holdfast" : target]);
    }
  }
}
