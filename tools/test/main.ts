/** Chooses test files, runs them, and reports their failures and times. */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { argumentsOf, misused, positive } from "../../test/support/harness/arguments.ts";
import { build, say } from "../build/setup.mjs";
import { runChecks } from "./checks.ts";
import { type Job, type JobResult, runJob } from "./job.ts";
import { longSettings } from "./long-settings.ts";
import { comparisonJobs, jobFor, planJobs } from "./plan.ts";
import { type Budget, runPool } from "./pool.ts";
import { checkProofs } from "./proofs.ts";
import * as report from "./report.ts";
import { summarizeSkips } from "./skips.ts";
import { allTests, checksTime, isInLongSuite, isUnitTest, takesSeed, tierOf } from "./tiers.ts";

const USAGE = `npm test -- [options] [pattern ...]
Without options: checks types, lint and format, and runs the quick tier.
  pattern       only the files of any tier whose path contains it, or else the tests of that name
  --full        the other files that CI runs
  --long        the long suite: all that CI leaves out, and the random tests at full length
  --unit        only the unit tests, without a build
  --seeded      only the files that take a seed
  --seed N      for those files (default: their own, or a random one with --long)
  --scale F     multiplies the long suite's random runs (default 1)
  --idle        nothing else runs: files with time limits run first and alone, and check them
  --strict      fail if a test is skipped for lack of a program
  --check-only  only the checks`;

/** What two cores carry within the tests' deadlines. Tests of processes wait for half the time. */
const BUDGET: Budget = { jobs: 4, members: 10, simulations: 2 };
const ALONE: Budget = { jobs: 1, members: 0, simulations: 1 };
/** A job that runs longer than this is considered hung. */
const MINUTES_MAX = { short: 10, simulation: 25, long: 90 };

const off = { type: "boolean", default: false } as const;
const { values: flags, positionals: patterns } = argumentsOf(
  {
    full: off,
    long: off,
    unit: off,
    seeded: off,
    idle: off,
    strict: off,
    "check-only": off,
    seed: { type: "string" },
    scale: { type: "string", default: "1" },
  },
  USAGE,
);
const scale = positive("scale", flags.scale, USAGE);
const suite = (["unit", "long", "full"] as const).find((name) => flags[name]) ?? "quick";
const isWhole = patterns.length === 0 && !flags.seeded && !flags.unit;

/** The files to run, and the patterns that select tests by name. */
function select(): { files: string[]; names: readonly string[] } {
  const all = allTests()
    .filter((path) => !flags.unit || isUnitTest(path))
    .filter((path) => !flags.seeded || takesSeed(path));
  if (isWhole) {
    const isChosen = flags.long ? isInLongSuite : (path: string) => tierOf(path) === suite;
    return { files: all.filter(isChosen), names: [] };
  }
  const files = all.filter((path) => patterns.some((pattern) => path.includes(pattern)));
  if (files.length === 0) return { files: all, names: patterns };
  const unmatched = patterns.find((pattern) => !files.some((path) => path.includes(pattern)));
  if (unmatched !== undefined) misused(`no test file matches "${unmatched}"`, USAGE);
  return { files, names: [] };
}

const { files, names } = select();
const isBuilt = !flags.unit && build();
if (!isBuilt && !flags.unit && suite !== "quick") process.exit(1);
const checks = isWhole && suite === "quick" ? runChecks() : undefined;
const faults = [...(isBuilt || flags.unit ? [] : ["the build failed"]), ...(checks?.faults ?? [])];
if (flags["check-only"]) {
  for (const fault of faults) say(fault);
  process.exit(faults.length === 0 ? 0 : 1);
}
// The quick tier and partial runs use only cached etcd binaries; the others build the missing ones.
if (isWhole && suite !== "quick") {
  const series = flags.long ? ["3.5", "3.6", "3.7", "3.8"] : ["3.7"];
  const words = ["test/etcd/build.ts", "--if-possible", ...series];
  spawnSync(process.execPath, words, { stdio: "inherit" });
}

mkdirSync(join(".cache", "times"), { recursive: true });
const scratch = resolve(mkdtempSync(join(".cache", "tests-")));
const proofsFile = join(scratch, "proofs.txt");
writeFileSync(proofsFile, "");
const seed = flags.seed ?? process.env.SEED ?? (flags.long ? `${randomInt(2 ** 31)}` : undefined);
const env: NodeJS.ProcessEnv = {
  // The tests start many processes: they share one compile cache.
  NODE_COMPILE_CACHE: resolve(".cache", "compiled"),
  // Tests start the program that ships, which also takes half the CPU time to start.
  ...(isBuilt && { HOLDFAST_UNDER_TEST: resolve("dist", "program", "main.js") }),
  ...(flags.long && longSettings(scale)),
  ...(flags.long && isWhole && { SHARED_RELEASE_DIR: join(scratch, "release") }),
  ...process.env,
  ...(seed !== undefined && { SEED: seed }),
  PROOFS_FILE: proofsFile,
};
const again = [
  "npm test --",
  ...(flags.long ? [`--long --scale ${scale}`] : []),
  ...(flags.idle ? ["--idle"] : []),
  ...(seed === undefined ? [] : [`--seed ${seed}`]),
].join(" ");
if (seed !== undefined) say(`SEED=${seed}`);

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => stop.abort());
const results: JobResult[] = [];

async function run(job: Job): Promise<void> {
  const minutesMax = MINUTES_MAX[flags.long ? "long" : job.isSimulation ? "simulation" : "short"];
  const result = await runJob(job, { env, names, minutesMax, signal: stop.signal });
  if (stop.signal.aborted) return say(`stopped before its end: ${job.files.join(" ")}`);
  if (names.length > 0 && result.tests.length === 0 && result.badExit === undefined) return;
  results.push(result);
  // Somebody who has chosen the tests wants to see them.
  if (patterns.length > 0) process.stdout.write(result.output);
  console.log(report.progressLine(result));
  if (patterns.length === 0) process.stdout.write(report.failureText(result, again));
}

const testsStartMs = performance.now();
const timed = flags.idle ? files.filter(checksTime) : [];
const idleJobs = timed.map((file) => ({ ...jobFor(file, flags.long), env: { IDLE_MACHINE: "1" } }));
await runPool(idleJobs, ALONE, run, stop.signal);
const others = files.filter((file) => !timed.includes(file));
const isCompared = flags.long && !flags.seeded && env.COMPARE_WITH === undefined;
const compared = isCompared ? comparisonJobs(isWhole ? allTests() : files) : [];
await runPool([...planJobs(others, flags.long), ...compared], BUDGET, run, stop.signal);

const skips = results.flatMap(({ tests }) =>
  tests.flatMap(({ file, skip }) => (skip === undefined ? [] : { file, reason: skip })),
);
const { expected, unexpected } = summarizeSkips(skips, flags.long);
const hasFailed = results.some(({ badExit }) => badExit !== undefined);
// Only a whole run, with no test skipped for lack of a tool, can have proved every finding.
const isProving = isWhole && suite !== "quick" && !hasFailed && unexpected.length === 0;
const proofs = isProving ? checkProofs(proofsFile, flags.long) : undefined;
rmSync(scratch, { recursive: true });
if (stop.signal.aborted) process.exit(130);
if (results.length === 0)
  misused(`no test file or name matches "${patterns.join('" or "')}"`, USAGE);

for (const line of [...expected, ...(flags.strict ? [] : unexpected)]) say(line);
if (proofs !== undefined) say(proofs.summary);
faults.push(...(proofs?.faults ?? []));
if (flags.strict && unexpected.length > 0) {
  faults.push(...unexpected.map((line) => `unexpected: ${line}`));
  faults.push("with --strict these tests must run; .ci/install installs what they need");
}

const name = isWhole ? suite : "selected";
const cpuSeconds = results.reduce((sum, result) => sum + result.cpuSeconds, 0);
const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;
const times =
  `Tier ${name}: ${seconds(performance.now())} in all. ` +
  `Set-up and checks: ${seconds(testsStartMs)}${checks ? ` (${checks.times})` : ""}. ` +
  `Tests: ${seconds(performance.now() - testsStartMs)}, and ${Math.round(cpuSeconds)} s of CPU time.\n`;
const failures =
  results.map((result) => report.failureText(result, again)).join("") +
  faults.map((fault) => `!! ${fault}\n`).join("");
const summary = `${report.slowestText(results)}${times}${failures}`;
const kept = join(".cache", "times", name);
writeFileSync(`${kept}-files.txt`, report.timesTable(report.fileTimes(results)));
writeFileSync(`${kept}-tests.txt`, report.testsTable(results));
writeFileSync(`${kept}-summary.txt`, `${summary}${name}: ${report.countsLine(results)}\n`);
say(`${kept}-*.txt have the time of each file and test`);
if (isWhole && suite === "quick") say("npm run test:full runs the other tests of CI");
console.log(`\n${summary}${report.countsLine(results)}`);
process.exitCode = failures === "" ? 0 : 1;
