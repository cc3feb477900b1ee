/**
 * Compares builds in an interleaved A/B benchmark: each runs a three-member cluster, and they get
 * the load in short alternating slices. Noise then affects all alike, so a 1 % difference shows in
 * two minutes, whereas consecutive runs vary by 20 %.
 *
 *   node bench/interleaved.ts ROUNDS LOADS PROGRAM...
 *   node bench/interleaved.ts 25 1,100 etcd /tmp/before/bin/holdfast bin/holdfast
 *
 * bench/README.md describes the loads. Prints the geometric mean and standard error of each ratio
 * to the first program, on a virtual machine also by steal time (docs/performance.md).
 */
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { type Figures, LISTED_KEYS, OBJECT_BYTES, type OperationName } from "./cases.ts";
import { ClusterHome, pause, settleDisk } from "./cluster-home.ts";
import { GeneratorProcess } from "./generator-process.ts";
import type { TlsFiles } from "./load/dial.ts";
import type { Job, RequestsJob } from "./load/jobs.ts";
import { readMemory } from "./process-stats.ts";
import { meanRatio, median, type Pair, pairsByStolen } from "./ratio.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const USAGE = `usage: interleaved.ts ROUNDS LOADS PROGRAM PROGRAM..., as in 25 1,100 etcd bin/holdfast
  LOADS is a list of: a number of clients that put, paced, pages, range-stream
`;
/** Long enough for V8 to optimize the hot code. */
const WARMUP_SECONDS = 8;
/** A short warm-up before each measurement, since the cluster was idle while the others ran. */
const AGAIN_SECONDS = 0.15;
const WINDOW_SECONDS = 0.7;
/** For followers and store commits to catch up with what was prepared. */
const SETTLE_MS = 2_000;
const PACED = { rate: 180, warmupSeconds: 30, seconds: 2 };
const SHOWN = ["throughput", "cpu", "mean", "p50", "p99"] as const;

interface Cluster {
  /** The leader's port, and those of all members, beginning with it. */
  readonly port: number;
  readonly ports: readonly number[];
  readonly serverPids: readonly number[];
}

interface Load {
  readonly title: string;
  /** Makes the whole run use mutual TLS. */
  readonly needsTls?: true;
  /** Runs once, before the first round. */
  prepare(cluster: Cluster): Job;
  /** A load that leaves the machine mostly idle is prepared on all clusters at once. */
  readonly isLight?: true;
  round(cluster: Cluster): Job;
}

function requests(cluster: Cluster, operation: OperationName, clients: number): RequestsJob {
  return {
    kind: "requests",
    ...cluster,
    operation,
    clients,
    connections: Math.ceil(clients / 10),
    preloadKeys: 0,
    warmupSeconds: AGAIN_SECONDS,
    seconds: WINDOW_SECONDS,
    rate: 0,
    seed: process.hrtime()[1],
  };
}

function puts(clients: number, warmupSeconds: number): Load {
  const round = (cluster: Cluster) => requests(cluster, "put", clients);
  const prepare = (cluster: Cluster) => ({ ...round(cluster), warmupSeconds });
  return { title: `${clients} clients`, prepare, round };
}

/** Has no warm-up, so the rounds are the first lists after a start. */
function lists(title: string, operation: OperationName, measured: number): Load {
  const stored = { keys: LISTED_KEYS, valueBytes: OBJECT_BYTES };
  return {
    title,
    prepare: ({ port }) => ({ kind: "preload", port, ...stored, order: "ordered" }),
    round: (cluster) => ({
      ...requests(cluster, operation, cluster.ports.length),
      connections: cluster.ports.length,
      preloadKeys: stored.keys,
      valueBytes: stored.valueBytes,
      counts: { warmup: 0, measured },
    }),
  };
}

/** The watch is on a follower, as two of three are. */
function paced({ ports, serverPids }: Cluster, seconds: number): Job {
  const { rate } = PACED;
  return { kind: "paced-updates", ports: ports.toReversed(), rate, seconds, serverPids };
}

const NAMED_LOADS = new Map<string, Load>([
  [
    "paced",
    {
      title: `${PACED.rate} updates a second`,
      needsTls: true,
      isLight: true,
      prepare: (cluster) => paced(cluster, PACED.warmupSeconds),
      round: (cluster) => paced(cluster, PACED.seconds),
    },
  ],
  ["pages", lists("pages", "page", 150)],
  ["range-stream", lists("RangeStream", "range-stream", 15)],
]);

class Side {
  readonly name: string;
  readonly figures = new Map<Load, Figures[]>();
  readonly #home: ClusterHome;
  readonly #cluster: Cluster;
  readonly #generator = new GeneratorProcess();

  private constructor(name: string, home: ClusterHome, port: number) {
    this.name = name;
    this.#home = home;
    const ports = [port, ...home.ports.filter((other) => other !== port)];
    this.#cluster = { port, ports, serverPids: home.pids };
  }

  static async start(name: string, tls: TlsFiles | undefined): Promise<Side> {
    const program =
      name === "etcd" ? etcdProgram(etcdBinaries().etcd) : holdfastProgram(name, undefined);
    const home = await ClusterHome.make(tls ? withTls(program, tls) : program, 3, undefined);
    await home.start();
    return new Side(name, home, (await home.leader()).clientPort);
  }

  async prepare(load: Load): Promise<void> {
    this.figures.set(load, []);
    await this.#generator.ask(load.prepare(this.#cluster));
  }

  async measure(load: Load): Promise<void> {
    const figures = await this.#generator.ask(load.round(this.#cluster));
    if (figures.failed !== 0) throw new Error(`${this.name}: ${figures.failed} requests failed`);
    this.figures.get(load)?.push(figures);
  }

  /** The peak resident memory of the largest member so far, in MB. */
  get peakMegabytes(): number {
    return (
      Math.max(...this.#cluster.serverPids.map((pid) => readMemory(pid).peakRssBytes)) / 2 ** 20
    );
  }

  async stop(): Promise<void> {
    this.#generator.stop();
    await this.#home.remove();
  }
}

async function compareBuilds(
  sides: readonly Side[],
  loads: readonly Load[],
  rounds: number,
): Promise<void> {
  for (const load of loads) {
    if (load.isLight) await Promise.all(sides.map((side) => side.prepare(load)));
    else for (const side of sides) await side.prepare(load);
  }
  await pause(SETTLE_MS);
  for (let round = 0; round < rounds; round += 1) {
    await settleDisk();
    for (const load of loads) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) await side.measure(load);
    }
  }
}

function report(sides: readonly Side[], loads: readonly Load[]): string {
  const rows = loads.flatMap((load) =>
    sides.slice(1).flatMap((side) => {
      const theirs = sides[0]?.figures.get(load) ?? [];
      const ours = side.figures.get(load) ?? [];
      const pairs = ours.map((figures, round): Pair => [figures, theirs[round] as Figures]);
      const classes = pairsByStolen(pairs);
      const micros = [ours, theirs].map((all) => median(all.map(({ cpu }) => cpu ?? 0)).toFixed(0));
      const peaks = [side, sides[0]].map((one) => one?.peakMegabytes.toFixed(0));
      return [
        `${side.name} / ${sides[0]?.name}\n`,
        `${load.title}: ${micros.join(" / ")} µs of CPU time each, peak ${peaks.join(" / ")} MB\n`,
        row("all", pairs),
        ...(classes.length < 2 ? [] : classes).map(({ stolenMax, members }) =>
          row(`stolen <= ${100 * stolenMax} %`, members),
        ),
      ];
    }),
  );
  return rows.join("");
}

function row(title: string, pairs: readonly Pair[]): string {
  const cells = SHOWN.map((name) => {
    const of = (side: 0 | 1): number[] => pairs.map((pair) => pair[side][name] ?? Number.NaN);
    const { ratio, error } = meanRatio(of(0), of(1));
    return `${name} ${ratio.toFixed(3)} ±${error.toFixed(3)}`;
  });
  return `  ${title.padEnd(16)}${String(pairs.length).padStart(4)} rounds  ${cells.join("  ")}\n`;
}

async function main([rounds, list = "", ...names]: readonly string[]): Promise<number> {
  const words = list.split(",");
  const counts = [rounds, ...words.filter((word) => !NAMED_LOADS.has(word))].map(Number);
  if (names.length < 2 || !counts.every((count) => count > 0)) {
    process.stderr.write(USAGE);
    return 2;
  }
  const loads = words.map(
    (word) => NAMED_LOADS.get(word) ?? puts(Number(word), WARMUP_SECONDS / words.length),
  );
  const tls = loads.some(({ needsTls }) => needsTls) ? setUpTls() : undefined;
  const sides: Side[] = [];
  try {
    for (const name of names) sides.push(await Side.start(name, tls));
    await compareBuilds(sides, loads, Number(rounds));
    process.stdout.write(report(sides, loads));
  } finally {
    for (const side of sides) await side.stop();
  }
  return 0;
}

abandonAllOnSignals();
process.exitCode = await main(process.argv.slice(2));
