/** `npm run qualify`: runs everything that a release must pass, and writes one short report. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { availableParallelism, constants, setPriority } from "node:os";
import { join, resolve } from "node:path";
import { HOLDFAST_VERSION } from "../../../src/programs/server/config/versions.ts";
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { commitUnderTest, DIRTY } from "../../support/harness/commit.ts";
import { ROOT } from "../../support/harness/process.ts";
import {
  reasonNotToResume,
  readProgress,
  rowOf,
  seedOf,
  verdictOf,
  writeProgress,
} from "./progress.ts";

const USAGE = `npm run qualify -- [options]
  --hours H    length of the soak, which runs beside the other stages (default 1); the number
               of random runs grows with it, up to that of the long suite at 8 hours
  --seed N     in place of the commit's own seed, to repeat a failure; the report is then not "clean"
  --only a,b   only these stages; the report then says that it is incomplete
  --resume     continue the run in --out, on the same commit: stages and test files that have
               passed are not run again
  --out DIR    for report.md and each stage's log (default .cache/qualify)`;
const FULL_HOURS = 8;
const SUMMARY_LINES_MAX = 8;
const FOLLOW_PERIOD_MS = 1_000;

const flags = flagsOf(
  {
    hours: { type: "string" },
    seed: { type: "string" },
    resume: { type: "boolean", default: false },
    only: { type: "string" },
    out: { type: "string", default: join(ROOT, ".cache", "qualify") },
  },
  USAGE,
);
const directory = resolve(flags.out);
const earlier = flags.resume
  ? (readProgress(directory) ?? misused(`there is no run to resume in ${directory}`, USAGE))
  : undefined;
const hours = positive("hours", flags.hours ?? String(earlier?.subject.hours ?? 1), USAGE);
const commit = commitUnderTest();
const seed = positive("seed", flags.seed ?? String(earlier?.subject.seed ?? seedOf(commit)), USAGE);
const subject = { commit, node: process.version, hours, seed };
const refusal = earlier && reasonNotToResume(earlier.subject, subject);
if (refusal !== undefined) misused(`cannot resume: ${refusal}; run without --resume`, USAGE);
const scale = Math.min(1, hours / FULL_HOURS);
const runs = Math.ceil(1_000 * scale);

interface Stage {
  readonly name: string;
  /** Arguments of node. */
  readonly command: string;
  /** Selects the lines of its output that go into the report. */
  readonly summary: RegExp;
  /** Selects the lines that describe a failure, which are printed at once. */
  readonly failure: RegExp;
  /** Its flag for a file that records what has passed, which a resumed run leaves out. */
  readonly resumeFlag?: string;
  /** Earlier stages that run some of its test files. It does not repeat those that passed there. */
  readonly follows?: readonly string[];
}

/** The time limit of a test cannot stop a loop that never yields, or a process that never exits. */
const HUNG = "--minutes 480";
const TESTS = {
  summary: /^ℹ (pass|fail|skipped) |^✖ (?!failing)|^holdfast: (unexpected|\d+ test files passed)/,
  failure: /^!! |^holdfast: (unexpected|checks failed)/,
  resumeFlag: "--passed",
};
const SIMULATION = { summary: /^\d+ runs|FAILED/, failure: /FAILED|^(seed|again:|trace:) / };
/** The rows that have passed for this release. Every run adds to them, whatever its --out. */
const records = `.cache/qualify/records/${HOLDFAST_VERSION}`;
const LIFECYCLE = {
  command: `test/process/lifecycle/main.ts --coverage ${records}/lifecycle.txt`,
  summary: /^Failed seeds|: \d+ of \d+ covered$/,
  failure: /^Seed \d+ fails/,
};
const CLIENTS = {
  command: `bench/one-failure/compare.ts --seed ${seed}`,
  summary: /^(Pairs|Failed rows): /,
  failure: /^Failed |^\w*Error/,
};
const SOAK: Stage = {
  name: "soak",
  command: `test/standalone/qualify/soak.ts --hours ${hours} --seed ${seed}`,
  summary: /^(load|faults|threads|memory|descriptors|disk|problem)\b/,
  failure: /^problem\b/,
};
/** It demands the speed of an idle machine, so it runs before all others. */
const TIME_LIMITS: Stage = {
  name: "time-limits",
  command: `tools/test/test.mjs --idle --long --strict --scale ${scale} --seed ${seed} ${HUNG}`,
  ...TESTS,
};
const STAGES: readonly Stage[] = [
  {
    name: "upgrades",
    command: `tools/test/test.mjs --long --strict ${HUNG} test/process/release/`,
    ...TESTS,
  },
  {
    name: "long-suite",
    command: `tools/test/test.mjs --long --strict --scale ${scale} --seed ${seed} ${HUNG}`,
    follows: [TIME_LIMITS.name, "upgrades"],
    ...TESTS,
  },
  {
    name: "lifecycle",
    ...LIFECYCLE,
    command: `${LIFECYCLE.command} --seed ${seed} --minutes ${Math.ceil(120 * scale)}`,
  },
  {
    name: "lifecycle-rows",
    ...LIFECYCLE,
    command: `${LIFECYCLE.command} --seed ${seed + runs} --all-rows`,
  },
  {
    name: "mutants",
    command: "test/standalone/mutants/main.ts",
    summary: /^\d+ mutants|\*\*lives/,
    failure: /\*\*lives/,
  },
];
/** These have no time limit, so they run beside the others at the lowest priority. */
const SIMULATED_STAGES: readonly Stage[] = [
  {
    name: "simulator",
    command: `test/simulated/sim/main.ts --seed ${seed} --runs ${runs} --quiet`,
    ...SIMULATION,
  },
  {
    name: "disk-loss",
    command: `test/simulated/sim/main.ts --disk-loss --seed ${seed} --runs ${runs} --quiet`,
    ...SIMULATION,
  },
  ...["faults", "hardware", "forks", "mistakes", "aftermath", "mishaps", "disaster"].map(
    (kind) => ({
      name: kind === "faults" ? "fleet" : `fleet-${kind}`,
      command: `test/simulated/fleet/sim-main.ts ${seed} ${runs} ${kind}`,
      summary: /^seed /,
      failure: /^seed /,
    }),
  ),
  {
    name: "fuzz",
    command: `test/standalone/fuzz/main.ts --minutes ${10 * scale}`,
    summary: /^[\w-]+: (\d+ inputs|FAILED)/,
    failure: /FAILED/,
  },
  {
    name: "histories",
    command: "test/simulated/explore/main.ts histories --large",
    summary: /^[\w-]+: \d+ states|^breach: /,
    failure: /^breach: |^ +\d+\. /,
  },
];
/** These demand the speed of an idle machine, so they run after all others, one at a time. */
const IDLE_STAGES: readonly Stage[] = [
  {
    name: "conformance",
    command: "test/standalone/conformance/main.ts",
    summary: /^[\w-]+: \d+ passed/,
    failure: /^problem /,
  },
  {
    name: "one-failure",
    command: "bench/one-failure/main.ts --targets holdfast",
    summary: /^(Over|Within) the limit/,
    failure: /^Over the limit|^\w*Error/,
  },
  {
    name: "clients",
    ...CLIENTS,
    command: `${CLIENTS.command} --minutes ${Math.ceil(120 * scale)}`,
    resumeFlag: "--coverage",
  },
  {
    name: "clients-pairs",
    ...CLIENTS,
    command: `${CLIENTS.command} --coverage ${records}/clients.jsonl`,
  },
  {
    name: "costs",
    command: "test/standalone/qualify/costs.ts",
    summary: /^this build \/ |, peak \d|^median and p99, |^CPU time /,
    failure: /^\w*Error/,
  },
];

const names = [TIME_LIMITS, ...STAGES, ...SIMULATED_STAGES, SOAK, ...IDLE_STAGES].map(
  ({ name }) => name,
);
const chosen = flags.only?.split(",") ?? names;
if (!chosen.every((name) => names.includes(name)))
  misused(`the stages are ${names.join(", ")}`, USAGE);
mkdirSync(directory, { recursive: true });
let progress = earlier ?? { subject, attempts: {} };
if (earlier === undefined) {
  const lists = readdirSync(directory).filter((name) => name.includes(".passed"));
  for (const name of lists) rmSync(join(directory, name));
}
writeProgress(directory, progress);
const attemptsAt = (name: string) => (progress.attempts[name] ??= []);
const ranNow = new Set<string>();

/** Prints the failure lines of a growing log. The result stops that and returns all lines. */
function follow(path: string, { name, failure }: Stage): () => string[] {
  const file = openSync(path, "r");
  const decoder = new TextDecoder();
  const lines: string[] = [];
  let partial = "";
  const read = (): void => {
    // Reading a descriptor continues where the last read ended.
    const more = (partial + decoder.decode(readFileSync(file), { stream: true })).split("\n");
    partial = more.pop() ?? "";
    for (const line of more) {
      lines.push(line);
      if (failure.test(line)) console.log(`${name}: ${line}`);
    }
  };
  const timer = setInterval(read, FOLLOW_PERIOD_MS);
  return () => {
    clearInterval(timer);
    read();
    closeSync(file);
    return lines;
  };
}

/** Adds one stage's passed test files, and the findings that they proved, to another's. */
function takeOverPassed(from: string, to: string): void {
  for (const suffix of [".passed", ".passed-proofs"]) {
    const source = join(directory, from + suffix);
    if (existsSync(source)) appendFileSync(join(directory, to + suffix), readFileSync(source));
  }
}

async function run(stage: Stage): Promise<void> {
  const { name, command, summary } = stage;
  const attempts = attemptsAt(name);
  if (!chosen.includes(name) || attempts.at(-1)?.result === "passed") return;
  ranNow.add(name);
  // Recorded first, so that it remains if this process is killed.
  const number = attempts.push({ result: "interrupted", minutes: 0, details: "" });
  writeProgress(directory, progress);
  const path = join(directory, number === 1 ? `${name}.log` : `${name}-${number}.log`);
  console.log(`${name}: node ${command} > ${path}`);
  const log = openSync(path, "w");
  const endFollowing = follow(path, stage);
  const startMs = performance.now();
  const env = {
    ...process.env,
    NO_COLOR: "1",
    HOLDFAST_UNDER_TEST: join(ROOT, "dist", "program", "main.js"),
  };
  const args = command.split(" ");
  if (stage.resumeFlag) args.push(stage.resumeFlag, join(directory, `${name}.passed`));
  for (const earlierStage of stage.follows ?? []) takeOverPassed(earlierStage, name);
  const child = spawn(process.execPath, args, { cwd: ROOT, env, stdio: ["ignore", log, log] });
  if (SIMULATED_STAGES.includes(stage) && child.pid !== undefined)
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  const [code] = await once(child, "exit");
  closeSync(log);
  const lines = new Set(endFollowing().filter((line) => summary.test(line)));
  const result = code === 0 ? "passed" : "FAILED";
  console.log(`${name}: ${result}`);
  const minutes = Math.ceil((performance.now() - startMs) / 60_000);
  const details = [...lines].slice(-SUMMARY_LINES_MAX).join("; ");
  attempts[number - 1] = { result, minutes, details };
  // Stages read the work tree as they run. If it has changed, no resumed run may rely on them.
  if (commitUnderTest() !== commit)
    progress = { ...progress, subject: { ...subject, commit: commit + DIRTY } };
  writeProgress(directory, progress);
}

async function runInTurn(stages: readonly Stage[]): Promise<void> {
  for (const stage of stages) await run(stage);
}

await run(TIME_LIMITS);
await Promise.all([STAGES, SIMULATED_STAGES, [SOAK]].map(runInTurn));
await runInTurn(IDLE_STAGES);

const results = names.map((name) => attemptsAt(name).at(-1)?.result);
const verdict = verdictOf(progress.subject, results);
const title = flags.resume ? `${verdict}, resumed` : verdict;
const report = `# Qualification of Holdfast ${HOLDFAST_VERSION}: ${title}

Commit ${commit}, \`--hours ${hours} --seed ${seed}\`, ${availableParallelism()} cores (${process.arch}), Node.js ${process.version}.

| Stage | Result | Minutes | Details |
|---|---|--:|---|
${names.map((name) => rowOf(name, attemptsAt(name), !ranNow.has(name))).join("\n")}
`;
writeFileSync(join(directory, "report.md"), report);
console.log(`\n${report}`);
process.exitCode = verdict === "FAILED" ? 1 : 0;
