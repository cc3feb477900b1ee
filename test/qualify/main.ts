/** `npm run qualify`: runs everything that a release must pass, and writes one short report. */
import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, constants, setPriority } from "node:os";
import { join, resolve } from "node:path";
import { HOLDFAST_VERSION } from "../../src/programs/server/config/versions.ts";
import { flagsOf, misused, positive } from "../harness/arguments.ts";
import { ROOT } from "../harness/process.ts";

const USAGE = `npm run qualify -- [options]
  --hours H    length of the soak, which runs beside the other stages (default 1); the number
               of random runs grows with it, up to that of the long suite at 8 hours
  --seed N     of all stages (default: random)
  --only a,b   only these stages; the report then says that it is incomplete
  --out DIR    for report.md and each stage's log (default .cache/qualify)`;
const FULL_HOURS = 8;
const SUMMARY_LINES_MAX = 8;

const flags = flagsOf(
  {
    hours: { type: "string", default: "1" },
    seed: { type: "string", default: String(randomInt(1_000_000, 2 ** 30)) },
    only: { type: "string" },
    out: { type: "string", default: join(ROOT, ".cache", "qualify") },
  },
  USAGE,
);
const hours = positive("hours", flags.hours, USAGE);
const seed = positive("seed", flags.seed, USAGE);
const scale = Math.min(1, hours / FULL_HOURS);
const runs = Math.ceil(1_000 * scale);

interface Stage {
  readonly name: string;
  /** Arguments of node. */
  readonly command: string;
  /** Selects the lines of its output that go into the report. */
  readonly summary: RegExp;
}

const TEST_SUMMARY = /^ℹ (pass|fail|skipped) |^✖ (?!failing)|^holdfast: unexpected/;
const SIM_SUMMARY = /^\d+ runs|FAILED/;
const SOAK: Stage = {
  name: "soak",
  command: `test/qualify/soak.ts --hours ${hours} --seed ${seed}`,
  summary: /^(load|faults|memory|descriptors|disk|problem)\b/,
};
const STAGES: readonly Stage[] = [
  {
    name: "upgrades",
    command: "tools/test.mjs --long --strict test/release/",
    summary: TEST_SUMMARY,
  },
  {
    name: "long-suite",
    command: `tools/test.mjs --long --strict --scale ${scale} --seed ${seed}`,
    summary: TEST_SUMMARY,
  },
  { name: "mutants", command: "test/mutants/main.ts", summary: /^\d+ mutants|lives/ },
];
/** These have no time limit, so they run beside the others at the lowest priority. */
const SIMULATED_STAGES: readonly Stage[] = [
  {
    name: "simulator",
    command: `test/sim/main.ts --seed ${seed} --runs ${runs} --quiet`,
    summary: SIM_SUMMARY,
  },
  {
    name: "disk-loss",
    command: `test/sim/main.ts --disk-loss --seed ${seed} --runs ${runs} --quiet`,
    summary: SIM_SUMMARY,
  },
  { name: "fleet", command: `test/fleet/sim-main.ts ${seed} ${runs}`, summary: /^seed / },
];

const names = [...STAGES, ...SIMULATED_STAGES, SOAK].map(({ name }) => name);
const chosen = flags.only?.split(",") ?? names;
if (!chosen.every((name) => names.includes(name)))
  misused(`the stages are ${names.join(", ")}`, USAGE);
const directory = resolve(flags.out);
mkdirSync(directory, { recursive: true });

interface Outcome {
  readonly result: string;
  readonly row: string;
}

async function run(stage: Stage): Promise<Outcome> {
  const { name, command, summary } = stage;
  if (!chosen.includes(name)) return { result: "not run", row: `| ${name} | not run | | |` };
  const path = join(directory, `${name}.log`);
  console.log(`${name}: node ${command} > ${path}`);
  const log = openSync(path, "w");
  const startMs = performance.now();
  const env = {
    ...process.env,
    NO_COLOR: "1",
    HOLDFAST_UNDER_TEST: join(ROOT, "dist", "program", "main.js"),
  };
  const child = spawn(process.execPath, command.split(" "), {
    cwd: ROOT,
    env,
    stdio: ["ignore", log, log],
  });
  if (SIMULATED_STAGES.includes(stage) && child.pid !== undefined)
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  const [code] = await once(child, "exit");
  closeSync(log);
  const result = code === 0 ? "passed" : "FAILED";
  console.log(`${name}: ${result}`);
  const minutes = Math.ceil((performance.now() - startMs) / 60_000);
  const lines = new Set(
    readFileSync(path, "utf8")
      .split("\n")
      .filter((line) => summary.test(line)),
  );
  const details = [...lines].slice(-SUMMARY_LINES_MAX).join("; ").replaceAll("|", "\\|");
  return { result, row: `| ${name} | ${result} | ${minutes} | ${details} |` };
}

async function runInTurn(stages: readonly Stage[]): Promise<Outcome[]> {
  const outcomes = [];
  for (const stage of stages) outcomes.push(await run(stage));
  return outcomes;
}

const commit = execFileSync("git", ["describe", "--always", "--dirty"], {
  cwd: ROOT,
  encoding: "utf8",
}).trim();
const outcomes = (await Promise.all([STAGES, SIMULATED_STAGES, [SOAK]].map(runInTurn))).flat();

const results = outcomes.map(({ result }) => result);
const verdict = results.includes("FAILED")
  ? "FAILED"
  : results.includes("not run")
    ? "incomplete"
    : "clean";
const report = `# Qualification of Holdfast ${HOLDFAST_VERSION}: ${verdict}

Commit ${commit}, \`--hours ${hours} --seed ${seed}\`, ${availableParallelism()} cores (${process.arch}), Node.js ${process.version}.

| Stage | Result | Minutes | Details |
|---|---|--:|---|
${outcomes.map(({ row }) => row).join("\n")}
`;
writeFileSync(join(directory, "report.md"), report);
console.log(`\n${report}`);
process.exitCode = verdict === "FAILED" ? 1 : 0;
