/** What a release must pass beside CI, and when its report may say `clean`. */
import { DIRTY } from "../../support/harness/commit.ts";
import { clientsUnderFaults, longTests, simulators } from "./seeded.ts";
import type { Stage, StageResult } from "./stage.ts";

/** Fixed, so that two runs of a commit do the same. New seeds belong to the search. */
const SEED = 1_000_000;
const SIMULATOR_RUNS = 100;

const SOAK: Stage = {
  name: "soak",
  command: `test/standalone/qualify/soak.ts --hours 0.75 --seed ${SEED}`,
  summary: /^(load|faults|threads|memory|descriptors|disk|problem)\b/,
  failure: /^problem\b/,
};
const MUTANTS: Stage = {
  name: "mutants",
  command: "test/standalone/mutants/main.ts",
  summary: /^\d+ mutants|\*\*lives/,
  failure: /\*\*lives/,
};
const SITE: Stage = {
  name: "site",
  command: "tools/site/main.mjs --check",
  summary: /^\w*Error/,
  failure: /^\w*Error/,
};
const HISTORIES: Stage = {
  name: "histories",
  command: "test/simulated/explore/main.ts histories --large",
  summary: /^[\w-]+: \d+ states|^breach: /,
  failure: /^breach: |^ +\d+\. /,
  isSimulation: true,
};
/** These demand the speed of an idle machine. */
const MEASURED: readonly Stage[] = [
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
  clientsUnderFaults(SEED, 8),
  {
    name: "costs",
    command: "test/standalone/qualify/costs.ts",
    summary: /^this build \/ |, peak \d|^median and p99, |^CPU time /,
    failure: /^\w*Error/,
  },
];

/** Phases run one after another. The lanes of a phase run together, each one stage at a time. */
export const PHASES: readonly (readonly (readonly Stage[])[])[] = [
  // It fills the machine with as many members as the tests' deadlines allow.
  [[longTests("long-suite", SEED, "--idle --scale 0.1"), SITE]],
  [[SOAK], [MUTANTS], [...simulators(SEED, SIMULATOR_RUNS), HISTORIES]],
  [MEASURED],
];

export const STAGES: readonly Stage[] = PHASES.flat(2);

/**
 * Only `clean` permits a release. `commits` are the states of the work tree at the start and after
 * each stage, since stages read it as they run.
 */
export function verdictOf(
  commits: readonly string[],
  outcomes: readonly (StageResult["outcome"] | undefined)[],
): string {
  if (outcomes.includes("FAILED")) return "FAILED";
  if (outcomes.some((outcome) => outcome !== "passed")) return "incomplete";
  const isOneCommit = commits.every((commit) => commit === commits[0] && !commit.endsWith(DIRTY));
  return isOneCommit ? "clean" : "passed, but not on one commit";
}
