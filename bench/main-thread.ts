/** What limits a member on many cores: the CPU time of the leader's main thread for one request. */
import { flagsOf, positive } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { ClusterHome } from "./cluster-home.ts";
import { etcdGenerator } from "./etcd-generator.ts";
import { readCpuMicros, readMainThreadMicros } from "./process-stats.ts";
import { median, pairedRatio } from "./ratio.ts";
import { startTable } from "./report.ts";
import {
  abandonAllOnSignals,
  etcdProgram,
  holdfastProgram,
  type ServerProgram,
} from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const USAGE = `npm run build && node bench/main-thread.ts [options]
  --holdfast a,b  the programs to measure (default bin/holdfast)
  --rounds N      new clusters of each server (default 3)`;

/** They run in this order on one cluster, each after a warm-up of half its size. */
const LOADS = [
  ["put of 256 B", 40_000, "put --conns=100 --clients=1000 --val-size=256 --key-space-size=100000"],
  ["get", 40_000, "range foo --conns=100 --clients=1000"],
  [
    "put of 8 kB",
    6_000,
    "put --conns=30 --clients=300 --key-size=64 --val-size=8192 --key-space-size=2000 --sequential-keys",
  ],
  ["page of 500 keys", 300, "range \x01 \u{10ffff} --conns=6 --clients=6 --limit=500"],
  [
    "put of 1 MB",
    300,
    "put --conns=10 --clients=30 --key-size=64 --val-size=1000000 --key-space-size=20",
  ],
] as const;

/** Microseconds for one request. */
interface Cost {
  readonly all: number;
  readonly main: number;
}

const flags = flagsOf(
  {
    holdfast: { type: "string", default: "bin/holdfast" },
    rounds: { type: "string", default: "3" },
  },
  USAGE,
);
const rounds = positive("rounds", flags.rounds, USAGE);
const generate = etcdGenerator(USAGE);
const tls = setUpTls();

async function measure(program: ServerProgram): Promise<Cost[]> {
  const home = await ClusterHome.make(withTls(program, tls), 3, undefined);
  try {
    await home.start();
    const costs: Cost[] = [];
    for (const [, total, words] of LOADS) {
      const { clientPort, running } = await home.leader();
      const read = () => [readCpuMicros(running.pid), readMainThreadMicros(running.pid)] as const;
      await generate([clientPort], words.split(" "), total / 2);
      const before = read();
      await generate([clientPort], words.split(" "), total);
      const [all, main] = read();
      costs.push({ all: (all - before[0]) / total, main: (main - before[1]) / total });
    }
    return costs;
  } finally {
    await home.remove();
  }
}

abandonAllOnSignals();
const paths = flags.holdfast.split(",");
const etcd = { program: etcdProgram(etcdBinaries("3.7").etcd), rounds: [] as Cost[][] };
const builds = paths.map((path) => ({
  program: holdfastProgram(path, undefined),
  rounds: [] as Cost[][],
}));
for (let round = 0; round < rounds; round += 1)
  for (const side of [etcd, ...builds]) side.rounds.push(await measure(side.program));
for (const build of builds) {
  console.log(build.program.command);
  const print = startTable([
    "request, in us  ",
    "etcd",
    "Holdfast",
    "main thread",
    "share",
    "most a second",
  ]);
  for (const [at, [name]] of LOADS.entries()) {
    const of = (side: typeof etcd, kind: keyof Cost) =>
      side.rounds.map((costs) => (costs[at] as Cost)[kind]);
    const [theirs, main] = [of(etcd, "all"), of(build, "main")];
    const times = [theirs, of(build, "all"), main].map((each) => median(each).toFixed(0));
    print([name, ...times, pairedRatio(main, theirs).toFixed(2), (1e6 / median(main)).toFixed(0)]);
  }
}
