/**
 * `npm test [-- pattern ...]`: sets up, checks types, lint and format, and runs the quick tier.
 * `--full` runs the other test files instead, and `--long` all of them at full length.
 *
 * With patterns only the matching test files of either tier run, without the checks; a pattern that
 * is in no file's path selects tests by name instead. docs/internals/testing.md has the options.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { bin, fail, ROOT, runInForeground, say, setUp, setUpPackages } from "../build/setup.mjs";
import { summarizeSkips } from "./skips.mjs";
import {
  allTests,
  batchTests,
  checksTime,
  isSimulation,
  isUnitTest,
  tierOf,
} from "./test-files.mjs";

/** Numbers of random runs in the long suite, which `--scale` multiplies. */
const LONG_RUNS = {
  FUZZ_RUNS: 200_000,
  PROP_RUNS: 20_000,
  CLIENT_RUNS: 1_000,
  CRASH_RUNS: 50,
  ROBUSTNESS_RUNS: 20,
  DIFF_RUNS: 100_000,
  ROLLBACK_SCHEDULES: 10_000,
  ROLLBACK_RUNS: 100,
  ROLLBACK_HISTORIES: 1_000,
  REPAIR_RUNS: 50,
  BYTES_RUNS: 50,
};
const LONG_SETTINGS = { SIM_MS: "60000", HEAL_MB: "100", LONG_SUITE: "1" };
const COMPARISONS = {
  3.4: /^test\/external\/compat\/(ctl|etcdctl|differential|hashkv|membership|restore)/,
  // Without `ctl`: the first alpha's etcdctl has connection errors that etcd has since taken back.
  3.8: /^test\/external\/compat\/(etcdctl|differential|hashkv|membership|restore)/,
};
/** Test files run at once on CI's two cores. Tests of processes wait for half of their time. */
const CONCURRENCY = { idle: 1, full: 4, long: 4, simulations: 2, other: 3 };
/** Most objects of a simulation are short-lived, so a large young generation halves the GC cost. */
const SIMULATION_OPTIONS = "--max-semi-space-size=64 --require=./tools/test/untracked-promises.cjs";
/** A test that runs longer than this is considered hung. */
const TEST_MINUTES_MAX = { short: 10, simulations: 25, long: 90 };

function parse() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        full: { type: "boolean", default: false },
        idle: { type: "boolean", default: false },
        long: { type: "boolean", default: false },
        scale: { type: "string", default: "1" },
        unit: { type: "boolean", default: false },
        strict: { type: "boolean", default: false },
        seed: { type: "string" },
        passed: { type: "string" },
        minutes: { type: "string" },
        "check-only": { type: "boolean", default: false },
      },
    });
  } catch (error) {
    const options =
      "--unit, --full, --long, --idle, --scale F, --strict, --seed N, --passed PATH, " +
      "--minutes N, --check-only";
    return fail(`${error.message}; the options are ${options}`, 2);
  }
}

/** Runs every static check, even after one fails, so that one run shows all problems. */
function check() {
  const checks = [
    ["types", bin("tsc"), ["-p", "tsconfig.check.json"]],
    ["browser types", bin("tsc"), ["-p", "src/programs/console/browser"]],
    ["lint", bin("oxlint"), ["--type-aware", "--quiet"]],
    ["unused exports", bin("knip"), ["--no-progress"]],
    ["format", bin("biome"), ["format", "."]],
  ];
  const failed = [];
  for (const [name, program, args] of checks) {
    const result = spawnSync(program, args, { cwd: ROOT, encoding: "utf8" });
    if (result.status === 0) continue;
    process.stdout.write(`${result.stdout}${result.stderr}`);
    failed.push(name);
  }
  if (failed.length > 0) say(`checks failed: ${failed.join(", ")}`);
  else say("type, lint, export and format checks passed");
  return failed.length === 0;
}

/** The files to run, and the arguments that select tests by name. */
function select(patterns) {
  const all = allTests()
    .filter((path) => !values.unit || isUnitTest(path))
    .filter((path) => !values.idle || checksTime(path));
  if (patterns.length === 0) {
    const isTier = suite === "quick" || suite === "full";
    return { files: isTier ? all.filter((path) => tierOf(path) === suite) : all, names: [] };
  }
  const files = all.filter((path) => patterns.some((pattern) => path.includes(pattern)));
  const unmatched = patterns.find((pattern) => !files.some((path) => path.includes(pattern)));
  if (files.length > 0 && unmatched !== undefined) fail(`no test file matches "${unmatched}"`, 2);
  if (files.length > 0) return { files, names: [] };
  return { files: all, names: patterns.map((pattern) => `--test-name-pattern=${pattern}`) };
}

/** With `--passed`: the list of files that have passed, to which a run adds. */
function passedList(suffix) {
  return passedPath === undefined ? undefined : passedPath + suffix;
}

/** Leaves out the files that passed in an earlier run. */
function notPassed(paths, suffix = "") {
  const list = passedList(suffix);
  const done = list !== undefined && existsSync(list) ? readFileSync(list, "utf8").split("\n") : [];
  const left = paths.filter((path) => !done.includes(path));
  if (left.length < paths.length) {
    say(`${paths.length - left.length} test files passed in an earlier run`);
  }
  return left;
}

/** Runs the files with `args`, and returns the exit code. */
async function runFiles(args, paths, moreEnv, suffix) {
  // Without files, the runner would look for them by itself.
  if (paths.length === 0) return 0;
  const all = ["--test", ...args, ...paths];
  const PASSED_FILE = passedList(suffix);
  return await runInForeground(process.execPath, all, { ...env, ...moreEnv, PASSED_FILE });
}

function reporter(name, to) {
  return [`--test-reporter=${name}`, `--test-reporter-destination=${to}`];
}

function limitsOf(concurrency, minutes) {
  return [`--test-concurrency=${concurrency}`, `--test-timeout=${minutes * 60_000}`];
}

/** Returns the text of a file that a reporter may have written, and removes the file. */
function take(path) {
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  rmSync(path, { force: true });
  return text;
}

/**
 * Runs simulations at a low priority, on the CPU time that the other tests leave. Once those have
 * ended (`others`), it prints its report and adds to their skips and times. Returns the exit code.
 */
async function runSimulations(paths, others) {
  if (paths.length === 0) return 0;
  const directory = join(batches, "simulations");
  mkdirSync(directory, { recursive: true });
  // Those of test/simulated/sim/ take longest, so they must not come last.
  const batched = values.long ? paths : batchTests(paths.toReversed(), directory);
  const [report, skipped, times] = ["report", "skips", "times"].map((one) => join(directory, one));
  const args = [
    ...limitsOf(CONCURRENCY.simulations, TEST_MINUTES_MAX[values.long ? "long" : "simulations"]),
    ...reporter("spec", report),
    ...(values.long ? reporter("./tools/test/progress-reporter.mjs", "stdout") : []),
    ...reporter("./tools/test/skip-reporter.mjs", skipped),
    ...reporter("./tools/test/time-reporter.mjs", times),
  ];
  const NODE_OPTIONS = `${env.NODE_OPTIONS ?? ""} ${SIMULATION_OPTIONS}`;
  const words = ["-n", "10", process.execPath, "--test", ...args, ...batched];
  const exitCode = await runInForeground("nice", words, {
    ...env,
    NODE_OPTIONS,
    PASSED_FILE: passedList(""),
  });
  await others;
  process.stdout.write(take(report));
  appendFileSync(skipFile, take(skipped));
  const lines = `${take(timesFile)}${take(times)}`.match(/.+\n/g) ?? [];
  writeFileSync(timesFile, lines.sort((a, b) => parseFloat(b) - parseFloat(a)).join(""));
  return exitCode;
}

const { values, positionals } = parse();
const suite = ["unit", "idle", "long", "full"].find((name) => values[name]) ?? "quick";
if (values.passed !== undefined && !values.long) fail("--passed needs --long", 2);
const passedPath = values.passed === undefined ? undefined : resolve(values.passed);
process.chdir(ROOT);
if (values.unit) setUpPackages();
const built = !values.unit && setUp();

// The tests start many processes: they share one compile cache.
const env = { NODE_COMPILE_CACHE: join(ROOT, ".cache", "compiled"), ...process.env };
// Tests start the program that ships, which also takes half the CPU time to start.
if (built) env.HOLDFAST_UNDER_TEST ??= join(ROOT, "dist", "program", "main.js");
const scale = Number(values.scale);
if (!(scale > 0)) fail(`--scale "${values.scale}" is not a positive number`, 2);
if (values.long) {
  for (const [name, runs] of Object.entries(LONG_RUNS)) env[name] ??= `${Math.ceil(runs * scale)}`;
  for (const [name, value] of Object.entries(LONG_SETTINGS)) env[name] ??= value;
  env.LONG_SCALE = `${scale}`;
  // An odd stride reaches every position within a word.
  env.BYTES_STRIDE ??= `${Math.ceil(1 / scale) | 1}`;
}
if (values.idle) env.IDLE_MACHINE = "1";
if (values.seed !== undefined) env.SEED = values.seed;
else if (values.long) env.SEED ??= String(randomInt(2 ** 31));
const shown = [...Object.keys({ ...LONG_RUNS, ...LONG_SETTINGS }), "SEED"].filter(
  (name) => env[name] !== undefined,
);
if (shown.length > 0) say(shown.map((name) => `${name}=${env[name]}`).join(" "));

const narrowed = values.unit || positionals.length > 0;
const isChecked = !narrowed && (suite === "quick" || suite === "long");
const passed = (!isChecked || check()) && (built || values.unit);
if (values["check-only"]) process.exit(passed ? 0 : 1);

// The quick tier and partial runs use only cached etcd binaries; the others build the missing ones.
if (!narrowed && suite !== "quick") {
  const series = suite === "long" ? ["3.5", "3.6", "3.7", "3.8"] : ["3.7"];
  spawnSync(process.execPath, ["test/etcd/build.ts", "--if-possible", ...series], {
    stdio: "inherit",
  });
}

const { files, names } = select(positionals);
if (passedPath !== undefined && names.length > 0) fail("--passed needs whole test files", 2);
const minutesMax = values.long ? TEST_MINUTES_MAX.long : TEST_MINUTES_MAX.short;
const limits = limitsOf(CONCURRENCY[values.idle ? "idle" : suite] ?? CONCURRENCY.other, minutesMax);
const skipFile = join(ROOT, ".cache", `skips-${process.pid}.jsonl`);
const namesFile = join(ROOT, ".cache", `names-${process.pid}.txt`);
const timesFile = join(".cache", "times", `${positionals.length > 0 ? "selected" : suite}.txt`);
mkdirSync(dirname(timesFile), { recursive: true });
const failuresFile = timesFile.replace(/\.txt$/, "-failures.txt");
const shownReporters = [
  ...reporter("spec", "stdout"),
  // The long suite takes hours, so its failures are also printed at once.
  ...reporter("./tools/test/progress-reporter.mjs", values.long ? "stdout" : failuresFile),
];
const reporters = [
  ...shownReporters,
  ...reporter("./tools/test/skip-reporter.mjs", skipFile),
  ...reporter("./tools/test/time-reporter.mjs", timesFile),
  ...(names.length > 0 ? reporter("./tools/test/name-reporter.mjs", namesFile) : []),
];
const batches = join(".cache", `batches-${process.pid}`);
if (suite === "long" && !narrowed) env.SHARED_RELEASE_DIR = resolve(batches, "release");
const left = notPassed(files);
const isSplit = (suite === "full" || suite === "long") && names.length === 0;
const simulations = isSplit ? left.filter(isSimulation) : [];
const rest = left.filter((path) => !simulations.includes(path));
// In the long suite a file of the full tier can take minutes, and is worth resuming after.
const alone = rest.filter((path) => values.idle || (values.long && tierOf(path) === "full"));
const shared = rest.filter((path) => !alone.includes(path));
const runnerFiles = [...batchTests(shared, batches), ...alone];
let timer;
if (values.minutes !== undefined) {
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) fail(`--minutes "${values.minutes}" is not a positive number`, 2);
  timer = setTimeout(() => {
    say(`the time budget of ${minutes} minutes is used up; stopping the run`);
    process.kill(process.pid, "SIGTERM");
  }, minutes * 60_000);
}
// A run that is resumed with `--passed` keeps the proofs of the files that it leaves out.
const ownProofs = join(ROOT, ".cache", `proofs-${process.pid}.txt`);
env.PROOFS_FILE = passedPath === undefined ? ownProofs : `${passedPath}-proofs`;
rmSync(timesFile, { force: true });
const running = runFiles([...limits, ...reporters, ...names], runnerFiles, {}, "");
const simulationsCode = await runSimulations(simulations, running);
let code = (await running) || simulationsCode;
// The simulations' report has pushed these out of sight.
if (simulations.length > 0 && rest.length > 0 && !values.long)
  process.stdout.write(readFileSync(failuresFile));
// The long suite repeats the differential tests with the oldest and the newest etcd.
const isRepeated = suite === "long" && env.COMPARE_WITH === undefined;
for (const [series, pattern] of isRepeated ? Object.entries(COMPARISONS) : []) {
  const compared = files.filter((path) => pattern.test(path));
  if (code !== 0 || compared.length === 0) continue;
  say(`COMPARE_WITH=${series}`);
  const again = [...limits, ...shownReporters, ...names];
  code = await runFiles(
    again,
    notPassed(compared, `-${series}`),
    { COMPARE_WITH: series },
    `-${series}`,
  );
}
clearTimeout(timer);
rmSync(batches, { recursive: true, force: true });
if (names.length > 0 && take(namesFile) === "" && code === 0) {
  fail(`no test file and no test's name matches "${positionals.join('" or "')}"`, 2);
}

const skipLines = take(skipFile).split("\n");
const skips = skipLines.filter((line) => line !== "").map((line) => JSON.parse(line));
const { expected, unexpected } = summarizeSkips(skips, values.long);
for (const line of expected) say(line);
for (const line of unexpected) say(values.strict ? `unexpected: ${line}` : line);
const isComplete = !values.strict || unexpected.length === 0;
if (!isComplete) say("with --strict these tests must run; .ci/install installs what they need");
// Only a whole run, with no test skipped for lack of a tool, can have proved every finding.
if (code === 0 && !narrowed && unexpected.length === 0 && (suite === "full" || suite === "long")) {
  code = await runInForeground(process.execPath, ["tools/test/proofs.ts", env.PROOFS_FILE], env);
}
rmSync(ownProofs, { force: true });
say(`took ${Math.round(performance.now() / 1_000)} s; ${timesFile} has the time of each file`);
if (suite === "quick" && !narrowed) say("npm run test:full runs the other tests");
process.exitCode = code !== 0 ? code : passed && isComplete ? 0 : 1;
