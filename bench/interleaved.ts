/**
 * Compares builds in an interleaved A/B benchmark: each runs a three-member cluster, and they get
 * the load in short alternating slices. Noise then affects all alike, so a 1 % difference shows in
 * two minutes, whereas consecutive runs vary by 20 %.
 *
 *   node bench/interleaved.ts ROUNDS CLIENTS PROGRAM...
 *   node bench/interleaved.ts 25 1,100 etcd /tmp/before/bin/holdfast bin/holdfast
 *
 * The load is 256-byte puts to all members. Prints the geometric mean and standard error of each
 * ratio to the first program, on a virtual machine also by steal time (docs/performance.md).
 */
import { etcdBinaries } from "../test/harness/etcd-binaries.ts";
import type { Figures } from "./cases.ts";
import { ClusterHome } from "./cluster-home.ts";
import { GeneratorProcess } from "./generator-process.ts";
import { meanRatio, type Pair, pairsByStolen } from "./ratio.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";

/** Long enough for V8 to optimize the hot code. */
const WARMUP_SECONDS = 8;
/** A short warm-up before each measurement, since the cluster was idle while the others ran. */
const AGAIN_SECONDS = 0.15;
const WINDOW_SECONDS = 0.7;
const SHOWN = ["throughput", "cpu", "mean", "p50", "p99"] as const;

class Side {
  readonly name: string;
  readonly home: ClusterHome;
  readonly figures = new Map<number, Figures[]>();
  readonly #generator = new GeneratorProcess();
  #ports: number[] = [];

  private constructor(name: string, home: ClusterHome) {
    this.name = name;
    this.home = home;
  }

  static async start(name: string): Promise<Side> {
    const program =
      name === "etcd" ? etcdProgram(etcdBinaries().etcd) : holdfastProgram(name, undefined);
    const side = new Side(name, await ClusterHome.make(program, 3, undefined));
    await side.home.start();
    const { clientPort } = await side.home.leader();
    side.#ports = [clientPort, ...side.home.ports.filter((port) => port !== clientPort)];
    return side;
  }

  put(clients: number, warmupSeconds: number, seconds: number): Promise<Figures> {
    return this.#generator.ask({
      kind: "requests",
      port: this.#ports[0] as number,
      ports: this.#ports,
      operation: "put",
      clients,
      connections: Math.ceil(clients / 10),
      preloadKeys: 0,
      warmupSeconds,
      seconds,
      rate: 0,
      serverPids: this.home.pids,
      seed: process.hrtime()[1],
    });
  }

  async stop(): Promise<void> {
    this.#generator.stop();
    await this.home.remove();
  }
}

async function compareBuilds(
  sides: readonly Side[],
  clients: readonly number[],
  rounds: number,
): Promise<void> {
  for (const side of sides) {
    for (const count of clients) {
      await side.put(count, WARMUP_SECONDS / clients.length, AGAIN_SECONDS);
      side.figures.set(count, []);
    }
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const count of clients) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        side.figures.get(count)?.push(await side.put(count, AGAIN_SECONDS, WINDOW_SECONDS));
      }
    }
  }
}

function report(sides: readonly Side[], clients: readonly number[]): string {
  const rows = clients.flatMap((count) =>
    sides.slice(1).flatMap((side) => {
      const theirs = sides[0]?.figures.get(count) ?? [];
      const pairs = (side.figures.get(count) ?? []).map(
        (figures, round): Pair => [figures, theirs[round] as Figures],
      );
      const classes = pairsByStolen(pairs);
      return [
        `${count} clients, ${side.name} / ${sides[0]?.name}\n`,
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

async function main([rounds, clients = "", ...names]: readonly string[]): Promise<number> {
  const counts = clients.split(",").map(Number);
  if (names.length < 2 || ![Number(rounds), ...counts].every((count) => count > 0)) {
    process.stderr.write(
      "usage: interleaved.ts ROUNDS CLIENTS PROGRAM PROGRAM..., as in 25 1,100 etcd bin/holdfast\n",
    );
    return 2;
  }
  const sides: Side[] = [];
  try {
    for (const name of names) sides.push(await Side.start(name));
    await compareBuilds(sides, counts, Number(rounds));
    process.stdout.write(report(sides, counts));
  } finally {
    for (const side of sides) await side.stop();
  }
  return 0;
}

abandonAllOnSignals();
process.exitCode = await main(process.argv.slice(2));
