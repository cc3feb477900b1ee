/**
 * `npm run bench`: runs each selected case on etcd and on Holdfast in turn (A B A B), then on a
 * no-op server to find the load generator's own limit, and prints ratios. docs/performance.md
 * explains the method.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type BenchArgs, parseBenchArgs, type TargetName, USAGE, UsageError } from "./args.ts";
import { type CaseSpec, CASES } from "./cases.ts";
import { runClusterCase } from "./cluster-runner.ts";
import type { TlsFiles } from "./load/dial.ts";
import { report, type Sample } from "./report.ts";
import { collectFacts, resultsPage, type RunFacts } from "./results.ts";
import { runCase, type RunSettings } from "./runner.ts";
import {
  abandonAllOnSignals,
  etcdProgram,
  holdfastProgram,
  nullProgram,
  type ServerProgram,
} from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const RESULTS = fileURLToPath(new URL("../.cache/bench/report.md", import.meta.url));
const NULL_SECONDS_MAX = 3;

class Progress {
  readonly #total: number;
  #done = 0;

  constructor(total: number) {
    this.#total = total;
  }

  /** Shows a progress line that the next one overwrites. Only on a terminal. */
  step(text: string): void {
    this.#done += 1;
    if (process.stderr.isTTY)
      process.stderr.write(`\r\u001b[K[${this.#done}/${this.#total}] ${text}`);
  }

  line(text: string): void {
    if (process.stderr.isTTY) process.stderr.write("\r\u001b[K");
    process.stderr.write(`${text}\n`);
  }

  clear(): void {
    if (process.stderr.isTTY) process.stderr.write("\r\u001b[K");
  }
}

class Suite {
  readonly samples: Sample[] = [];
  failures = 0;
  readonly #args: BenchArgs;
  readonly #progress: Progress;
  readonly #tls: TlsFiles | undefined;

  constructor(args: BenchArgs) {
    this.#args = args;
    this.#tls = args.usesTls ? setUpTls() : undefined;
    const nulls = args.hasNullRun ? args.cases.filter(hasNullRun).length : 0;
    const runs = args.cases.length * args.rounds * args.targets.length;
    this.#progress = new Progress(runs + nulls);
  }

  async run(): Promise<void> {
    for (const spec of this.#args.cases) {
      for (let round = 1; round <= this.#args.rounds; round += 1) {
        for (const target of this.#args.targets) await this.#measure(spec, target, round);
      }
      if (this.#args.hasNullRun && hasNullRun(spec)) await this.#measure(spec, "null", 1);
    }
    this.#progress.clear();
  }

  async #measure(spec: CaseSpec, target: Sample["target"], round: number): Promise<void> {
    const { seconds, warmupSeconds, directory } = this.#args;
    const isNull = target === "null";
    this.#progress.step(`${spec.name}, round ${round}, ${target}`);
    const settings: RunSettings = {
      seconds: isNull ? Math.min(seconds, NULL_SECONDS_MAX) : seconds,
      warmupSeconds,
      rate: isNull ? 0 : this.#args.rate,
      seed: round,
      directory,
    };
    try {
      const plain = isNull ? nullProgram() : this.#program(target, spec, round);
      const program = this.#tls === undefined ? plain : withTls(plain, this.#tls);
      // The null server is stateless, so one process stands in for any number of members.
      const runs = isNull || (spec.members ?? 1) === 1 ? runCase : runClusterCase;
      const figures = await runs(this.#limited(spec), program, settings);
      this.samples.push({ caseName: spec.name, target, round, figures });
    } catch (error) {
      this.failures += 1;
      const why = error instanceof Error ? error.message : String(error);
      this.#progress.line(`bench: ${spec.name}, round ${round}, ${target} failed: ${why}`);
    }
  }

  #program(target: TargetName, spec: CaseSpec, round: number): ServerProgram {
    if (target === "etcd") return etcdProgram(this.#args.etcdPath);
    const path = this.#args.holdfastPath ?? join(ROOT, "bin", "holdfast");
    const { profileDirectory } = this.#args;
    if (profileDirectory === undefined) return holdfastProgram(path, undefined);
    const into = join(profileDirectory, `${spec.name}-${round}`);
    mkdirSync(into, { recursive: true });
    return holdfastProgram(path, into);
  }

  #limited(spec: CaseSpec): CaseSpec {
    if (spec.kind !== "requests" && spec.kind !== "watch") return spec;
    return { ...spec, connections: Math.min(spec.connections, this.#args.connectionsMax) };
  }
}

/** Whether to also run a case on the no-op server, whose responses have the default value size. */
function hasNullRun(spec: CaseSpec): boolean {
  return (spec.kind === "requests" && spec.valueBytes === undefined) || spec.kind === "watch";
}

async function main(argv: readonly string[]): Promise<number> {
  if (argv.includes("--help")) {
    process.stdout.write(USAGE);
    return 0;
  }
  if (argv.includes("--list")) {
    process.stdout.write(CASES.map((spec) => `${spec.name.padEnd(20)}${spec.title}\n`).join(""));
    return 0;
  }
  const args = parseBenchArgs(argv);
  const { facts, samples, failures } =
    args.fromPaths.length > 0 ? readRuns(args.fromPaths) : await measure(args, argv);
  const tables = report(samples);
  process.stdout.write(`${facts.command}\n`);
  process.stdout.write(`${facts.machine}; Node ${facts.node}; etcd ${facts.etcd}\n\n${tables}`);
  if (args.jsonPath !== undefined) {
    writeFileSync(args.jsonPath, `${JSON.stringify({ facts, samples }, null, 2)}\n`);
  }
  if (args.writesResults) {
    mkdirSync(dirname(RESULTS), { recursive: true });
    writeFileSync(RESULTS, resultsPage(facts, tables));
    process.stderr.write(`report written to ${RESULTS}\n`);
  }
  return failures === 0 ? 0 : 1;
}

interface Run {
  readonly facts: RunFacts;
  readonly samples: readonly Sample[];
  readonly failures: number;
}

async function measure(args: BenchArgs, argv: readonly string[]): Promise<Run> {
  const suite = new Suite(args);
  await suite.run();
  const { samples, failures } = suite;
  return { facts: collectFacts(argv, args.etcdPath), samples, failures };
}

/** Merges result files. The machine description and repeated cases come from the last file. */
function readRuns(paths: readonly string[]): Run {
  let samples: Sample[] = [];
  let facts: RunFacts | undefined;
  for (const path of paths) {
    const run = JSON.parse(readFileSync(path, "utf8")) as Run;
    const names = new Set(run.samples.map((sample) => sample.caseName));
    samples = [...samples.filter((sample) => !names.has(sample.caseName)), ...run.samples];
    facts = run.facts;
  }
  if (facts === undefined) throw new UsageError("--from names no file");
  return { facts, samples, failures: 0 };
}

abandonAllOnSignals();
try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`bench: ${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
