/** `npm run qualify`: runs the release gate whole, and writes one short report. */
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { HOLDFAST_VERSION } from "../../../src/programs/server/config/versions.ts";
import { flagsOf, misused } from "../../support/harness/arguments.ts";
import { commitUnderTest } from "../../support/harness/commit.ts";
import { ROOT } from "../../support/harness/process.ts";
import { PHASES, STAGES, verdictOf } from "./gate.ts";
import { runStage, type Stage, type StageResult } from "./stage.ts";

const names = STAGES.map(({ name }) => name);
const USAGE = `npm run qualify -- [options]
  --only a,b   only these stages; the report then says that it is incomplete
  --out DIR    for report.md and each stage's log (default .cache/qualify)

The stages are: ${names.join(" ")}`;
const SUMMARY_LINES_MAX = 8;

const flags = flagsOf(
  {
    only: { type: "string" },
    out: { type: "string", default: join(ROOT, ".cache", "qualify") },
  },
  USAGE,
);
const chosen = flags.only?.split(",") ?? names;
const unknown = chosen.find((name) => !names.includes(name));
if (unknown !== undefined) misused(`there is no stage "${unknown}"`, USAGE);
const directory = resolve(flags.out);
mkdirSync(directory, { recursive: true });

const commits = [commitUnderTest()];
const results = new Map<string, StageResult>();

function row(name: string): string {
  const result = results.get(name);
  if (result === undefined) return `| ${name} | not run | | |`;
  const details = result.summary.slice(-SUMMARY_LINES_MAX).join("; ").replaceAll("|", "\\|");
  return `| ${name} | ${result.outcome} | ${Math.ceil(result.minutes)} | ${details} |`;
}

/** Also written before the end, so that no earlier report outlives an interrupted run. */
function writeReport(): { verdict: string; report: string } {
  const outcomes = names.map((name) => results.get(name)?.outcome);
  const verdict = verdictOf(commits, outcomes);
  const minutes = Math.ceil(performance.now() / 60_000);
  const report = `# Qualification of Holdfast ${HOLDFAST_VERSION}: ${verdict}

Commit ${commits[0]}, ${minutes} minutes on ${availableParallelism()} cores (${process.arch}), Node.js ${process.version}.

| Stage | Result | Minutes | Details |
|---|---|--:|---|
${names.map(row).join("\n")}
`;
  writeFileSync(join(directory, "report.md"), report);
  return { verdict, report };
}

async function runLane(stages: readonly Stage[]): Promise<void> {
  for (const stage of stages.filter(({ name }) => chosen.includes(name))) {
    results.set(stage.name, await runStage(stage, join(directory, `${stage.name}.log`)));
    commits.push(commitUnderTest());
    writeReport();
  }
}

writeReport();
for (const lanes of PHASES) await Promise.all(lanes.map(runLane));
const { verdict, report } = writeReport();
console.log(`\n${report}`);
process.exitCode = verdict === "FAILED" ? 1 : 0;
