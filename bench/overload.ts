/**
 * A modest client that sends 50 small puts a second, beside floods of lists, puts and watchers.
 * Prints its median and p99, and the flood's throughput, for each server. See bench/README.md.
 *
 *   node bench/overload.ts --members 1,3 --targets etcd,bin/holdfast
 */
import { parseArgs } from "node:util";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import type { Figures } from "./cases.ts";
import { ClusterHome } from "./cluster-home.ts";
import { GeneratorProcess } from "./generator-process.ts";
import type { Job } from "./load/jobs.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";

const USAGE = `usage: overload.ts [options]
  --rows LIST      of nobody, lists, puts, watchers (default: all)
  --members LIST   cluster sizes (default: 1,3)
  --targets LIST   "etcd", or the path of a Holdfast (default: etcd,bin/holdfast)
  --modest-on M    leader or follower: the modest client's member in a cluster (default: follower)
  --warmup N       seconds before each measurement (default: 3)
  --seconds N      seconds of each measurement (default: 10)
`;
const MODEST_RATE = 50;
/** 40 MB in all. */
const LISTED = { keys: 10_000, valueBytes: 4_000 };

interface Load {
  /** The leader's port, and those of all members. A flood's connections are spread over them. */
  readonly port: number;
  readonly ports: readonly number[];
  readonly serverPids: readonly number[];
  readonly warmupSeconds: number;
  readonly seconds: number;
}

interface Row {
  readonly unit: string;
  readonly prepare?: (load: Load) => Job;
  readonly flood?: (load: Load) => Job;
}

const ROWS: Readonly<Record<string, Row>> = {
  nobody: { unit: "" },
  lists: {
    unit: "MB/s",
    prepare: ({ port }) => ({ kind: "preload", port, ...LISTED, order: "ordered" }),
    flood: (load) => ({ kind: "list-flood", ...load, ...LISTED, clients: 40, connections: 4 }),
  },
  puts: {
    unit: "puts/s",
    flood: (load) => ({
      kind: "requests",
      ...load,
      operation: "put",
      valueBytes: 4_096,
      clients: 2_000,
      connections: 10,
      preloadKeys: 0,
      rate: 0,
      seed: 1,
    }),
  },
  watchers: {
    unit: "events/s",
    flood: (load) => ({ kind: "watch", ...load, watchers: 10_000, connections: 100, aheadMax: 8 }),
  },
};

interface Run {
  readonly row: Row;
  readonly members: number;
  readonly target: string;
  readonly isModestOnLeader: boolean;
  readonly warmupSeconds: number;
  readonly seconds: number;
}

/** Each run has a new cluster, and each of the two clients a process of its own. */
async function measure(run: Run): Promise<{ modest: Figures; flood: Figures | undefined }> {
  const { row, target, warmupSeconds, seconds } = run;
  const program =
    target === "etcd" ? etcdProgram(etcdBinaries().etcd) : holdfastProgram(target, undefined);
  const home = await ClusterHome.make(program, run.members, undefined);
  const [modestProcess, floodProcess] = [new GeneratorProcess(), new GeneratorProcess()];
  try {
    await home.start();
    const port = (await home.leader()).clientPort;
    const ports = [port, ...home.ports.filter((other) => other !== port)];
    const load = { port, ports, serverPids: home.pids, warmupSeconds, seconds };
    const steady = { kind: "steady-puts", ...load, rate: MODEST_RATE } as const;
    // One put from each process shows that both have started, so that they measure the same time.
    const once = { ...steady, warmupSeconds: 0, seconds: 1 / MODEST_RATE };
    await Promise.all([modestProcess.ask(once), floodProcess.ask(row.prepare?.(load) ?? once)]);
    const both = Promise.all([
      modestProcess.ask({ ...steady, port: run.isModestOnLeader ? port : (ports[1] ?? port) }),
      row.flood && floodProcess.ask(row.flood(load)),
    ]);
    const [modest, flood] = await Promise.race([both, home.ended]);
    return { modest, flood };
  } finally {
    modestProcess.stop();
    floodProcess.stop();
    await home.remove();
  }
}

async function cellsOf(run: Run): Promise<string[]> {
  const { modest, flood } = await measure(run);
  return [
    `${modest.p50?.toFixed(1)} ms`,
    `${modest.p99?.toFixed(1)} ms`,
    flood === undefined ? "" : `${flood.throughput?.toFixed(0)} ${run.row.unit}`,
    `${modest.failed}, ${flood?.failed ?? 0}`,
  ];
}

function printRow(cells: readonly (string | number)[]): void {
  process.stdout.write(`| ${cells.join(" | ")} |\n`);
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({
    options: {
      rows: text(Object.keys(ROWS).join(",")),
      members: text("1,3"),
      targets: text("etcd,bin/holdfast"),
      "modest-on": text("follower"),
      warmup: text("3"),
      seconds: text("10"),
      help: { type: "boolean" },
    },
  });
  const names = values.rows.split(",");
  const sizes = values.members.split(",").map(Number);
  const times = { warmupSeconds: Number(values.warmup), seconds: Number(values.seconds) };
  const isValid =
    names.every((name) => Object.hasOwn(ROWS, name)) &&
    sizes.every((size) => Number.isInteger(size) && size > 0) &&
    ["leader", "follower"].includes(values["modest-on"]) &&
    times.warmupSeconds >= 0 &&
    times.seconds > 0;
  if (!isValid || values.help === true) {
    process.stderr.write(USAGE);
    return isValid ? 0 : 2;
  }
  printRow(["Members", "Beside it", "Server", "Median", "p99", "Flood", "Failed: modest, flood"]);
  printRow(["--:", "---", "---", "--:", "--:", "--:", "--:"]);
  const isModestOnLeader = values["modest-on"] === "leader";
  for (const members of sizes) {
    for (const name of names) {
      for (const target of values.targets.split(",")) {
        const run = { row: ROWS[name] as Row, members, target, isModestOnLeader, ...times };
        printRow([members, name, target, ...(await cellsOf(run))]);
      }
    }
  }
  return 0;
}

abandonAllOnSignals();
process.exitCode = await main();
