/** The CPU time of three members under etcd's own `benchmark` tool, for etcd 3.7 and Holdfast. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { flagsOf, positive } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { ClusterHome, pause } from "./cluster-home.ts";
import { etcdGenerator } from "./etcd-generator.ts";
import { namesOf } from "./name-list.ts";
import { sumCpuMicros } from "./process-stats.ts";
import { median, pairedRatio } from "./ratio.ts";
import { startTable } from "./report.ts";
import {
  abandonAllOnSignals,
  etcdProgram,
  holdfastProgram,
  type ServerProgram,
} from "./targets.ts";

/** A run of the tool, or without `words` a wait of `total` milliseconds. */
interface Load {
  readonly words?: readonly string[];
  readonly total: number;
  /** Whether `--scale` leaves `total` alone. */
  readonly isFixed?: true;
}

const FEW = ["--clients=8", "--conns=3"];
const MANY = ["--clients=1000", "--conns=100"];
const put = (bytes: number, clients: readonly string[]): string[] => [
  ...["put", "--key-size=16", "--key-space-size=100000", "--sequential-keys"],
  ...[`--val-size=${bytes}`, ...clients],
];
const PAGE = ["range", "", "--prefix", "--limit=500", "--clients=3", "--conns=3"];
const GET = ["range", "key", ...MANY];
const warmed = (words: readonly string[], warmup: number, total: number): Load[] => [
  { words, total: warmup },
  { words, total },
];

/** The last load of a row is measured. */
const ROWS = {
  idle: [{ total: 20_000 }, { total: 30_000 }],
  "first-puts": [{ words: put(1_500, FEW), total: 5_000 }],
  pages: [{ words: put(1_500, FEW), total: 10_000, isFixed: true }, ...warmed(PAGE, 1_000, 2_000)],
  "large-puts": warmed(put(100 * 1_024, FEW), 500, 1_500),
  "puts-1000": warmed(put(256, MANY), 50_000, 100_000),
  "gets-1000": warmed(GET, 50_000, 100_000),
} satisfies Record<string, readonly Load[]>;
const NAMES = Object.keys(ROWS) as (keyof typeof ROWS)[];

const USAGE = `npm run build && node bench/etcd-tool.ts [options]
  --rows a,b       ${NAMES.join(", ")} (default: all)
  --rounds N       runs of each row on each server (default 1)
  --scale X        multiplies the numbers of requests and the idle time (default 1)
  --holdfast FILE  the program to measure (default bin/holdfast)
  --directory DIR  where the data directories are made (default: the temporary directory)`;

const flags = flagsOf(
  {
    rows: { type: "string", default: NAMES.join(",") },
    rounds: { type: "string", default: "1" },
    scale: { type: "string", default: "1" },
    holdfast: {
      type: "string",
      default: fileURLToPath(new URL("../bin/holdfast", import.meta.url)),
    },
    directory: { type: "string" },
  },
  USAGE,
);
const rows = namesOf("rows", flags.rows, NAMES, USAGE);
const ROUNDS = positive("rounds", flags.rounds, USAGE);
const SCALE = positive("scale", flags.scale, USAGE);
const { etcd, etcdctl } = etcdBinaries("3.7");
const generate = etcdGenerator(USAGE);
const run = promisify(execFile);

function runLoad(ports: readonly number[], { words, total, isFixed }: Load): Promise<void> {
  const count = isFixed ? total : Math.ceil(total * SCALE);
  return words === undefined ? pause(count) : generate(ports, words, count);
}

/** The CPU seconds of a new cluster during the last of the loads. */
async function cpuSeconds(program: ServerProgram, loads: readonly Load[]): Promise<number> {
  const home = await ClusterHome.make(program, 3, flags.directory);
  try {
    await home.start();
    const endpoints = `--endpoints=${home.ports.map((port) => `127.0.0.1:${port}`).join(",")}`;
    // The tool writes only binary keys, which its range command cannot name.
    await run(etcdctl, [endpoints, "put", "key", "v".repeat(256)]);
    let before = 0;
    for (const load of loads) {
      before = sumCpuMicros(home.pids);
      await Promise.race([runLoad(home.ports, load), home.ended]);
    }
    return (sumCpuMicros(home.pids) - before) / 1e6;
  } finally {
    await home.remove();
  }
}

abandonAllOnSignals();
const print = startTable(["row       ", "etcd, CPU", "Holdfast, CPU", "ratio"]);
for (const name of rows) {
  const [theirs, ours]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    theirs.push(await cpuSeconds(etcdProgram(etcd), ROWS[name]));
    ours.push(await cpuSeconds(holdfastProgram(flags.holdfast, undefined), ROWS[name]));
  }
  const times = [theirs, ours].map((each) => `${median(each).toFixed(2)} s`);
  print([name, ...times, pairedRatio(ours, theirs).toFixed(2)]);
}
