/** `npm run lifecycle`: plays an operator on real clusters. Exits with 1 if a check fails. */
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { Prng } from "#base";
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { commitUnderTest } from "../../support/harness/commit.ts";
import {
  allRows,
  coverageReport,
  coveredBy,
  featurePairs,
  isOfCurrent,
  lineOf,
  mostNovel,
  parseCoverage,
  rowOf,
} from "./coverage.ts";
import {
  FEATURES,
  has,
  isPossible,
  type Program,
  PROGRAMS,
  randomSetup,
  type Setup,
} from "./features.ts";
import {
  commandOf,
  type Event,
  type Plan,
  reduce,
  reportOf,
  runPlan,
  whatIsMissing,
} from "./runs.ts";
import { formsOf, possibleSteps, STEPS } from "./steps.ts";

const STEPS_PER_SEED = 8;

const USAGE = `npm run lifecycle -- [options]
  --seed N         the first seed (default 1)
  --minutes M      go on with further seeds for so long (default: one seed)
  --coverage FILE  add the steps that pass to this file, and prefer what it lacks; runs can share it
  --all-rows       take only rows that have not passed, until each was tried or --minutes are over
  --reduce N       spend up to N runs on reducing a failing seed (default 20)
  --verbose        print each command

In place of the seed's choice:
  --start P        ${PROGRAMS.join(" ")}
  --members N      1 to 5
  --features a,b   ${Object.keys(FEATURES).join(" ")}
  --with a,b       these features, beside those that the seed picks
  --steps a,b=c    random ${Object.keys(STEPS).join(" ")}
                   After = comes a step's choice, as in downgrade=0.8.0, turn-on=quotas,
                   drift=FLAG/voter|standby, or fail-store=FLAG/FAULT/ROLE/running|start
                   with slow, hung, full, read-only, gone or wrong, on a leader, follower or standby.
                   fail-input is for files that are read, and fail-output for logs and backups.

In test/process/lifecycle/, steps.ts says what each step does, and bin/ has the commands host
and ca. A seed takes 2 to 10 minutes.

  npm run lifecycle -- --seed 100 --minutes 60`;

const text = { type: "string" } as const;
const flags = flagsOf(
  {
    seed: { ...text, default: "1" },
    minutes: text,
    coverage: text,
    "all-rows": { type: "boolean" },
    reduce: { ...text, default: "20" },
    verbose: { type: "boolean" },
    start: text,
    members: text,
    features: text,
    with: text,
    steps: text,
  },
  USAGE,
);

function listOf(flag: "start" | "features" | "with" | "steps", known: readonly string[]) {
  const words = flags[flag]?.split(",").filter(Boolean);
  const unknown = words?.find((word) => !known.includes(word.split("=")[0]!));
  return unknown === undefined ? words : misused(`--${flag} does not take "${unknown}"`, USAGE);
}

const [program] = (listOf("start", PROGRAMS) ?? []) as Program[];
const features = listOf("features", Object.keys(FEATURES));
const forced = listOf("with", Object.keys(FEATURES)) ?? [];
const steps = listOf("steps", ["random", ...Object.keys(STEPS)]);
const members = flags.members && positive("members", flags.members, USAGE);
const runsMax = flags.reduce === "0" ? 0 : positive("reduce", flags.reduce, USAGE);
const startMs = Date.now();
const untilMs = flags.minutes && startMs + positive("minutes", flags.minutes, USAGE) * 60_000;
const missing = whatIsMissing();
if (missing) misused(`The lifecycle test cannot run: ${missing}`, USAGE);

const underTest = process.env["HOLDFAST_UNDER_TEST"];
const commit = commitUnderTest();
const rows = flags["all-rows"] ? allRows() : undefined;
if (rows && (program || features || members || steps || forced.length > 0))
  misused("--all-rows chooses the clusters and steps itself", USAGE);
if (flags.coverage) mkdirSync(dirname(flags.coverage), { recursive: true });
const covered = new Set<string>();
/** The rows that have failed here. Repeating them would keep the run from ending. */
const failedRows = new Set<string>();

/** Adds what other runs have recorded, and returns the rows that are still to be tried. */
function refreshCoverage(): string[] | undefined {
  const recorded = flags.coverage && readFileSync(flags.coverage, { encoding: "utf8", flag: "a+" });
  for (const each of parseCoverage(recorded ?? "")) covered.add(each);
  return rows?.filter((row) => !covered.has(row) && !failedRows.has(row));
}

/**
 * A random cluster that allows a step of the row, and that step. Among a few, it takes the one that
 * is closest to three hosts: fewer test less, and more take much CPU time.
 */
function startOf(row: string, random: Prng): { setup: Setup; step: string } {
  const starts: { setup: Setup; step: string }[] = [];
  while (starts.length < 3) {
    const setup = randomSetup(random);
    const fitting = possibleSteps(setup).filter(
      (step) => rowOf(step) === row && isOfCurrent(setup, step),
    );
    if (fitting.length > 0) starts.push({ setup, step: random.pick(fitting) });
  }
  const distanceOf = (setup: Setup): number =>
    Math.abs(setup.members * (has(setup, "replicas") ? 2 : 1) - 3);
  return starts.sort((a, b) => distanceOf(a.setup) - distanceOf(b.setup))[0]!;
}

function planOf(seed: number, left: readonly string[] | undefined): Plan {
  const random = new Prng(seed);
  const randomSteps = Array.from({ length: STEPS_PER_SEED }, () => "random");
  const common = { seed, covered: [...covered], ...(untilMs && { untilMs }) };
  if (left !== undefined) {
    const { setup, step } = startOf(random.pick(left), random);
    return { ...common, setup, steps: randomSteps.with(0, step), rows: left };
  }
  const chosen = {
    ...(program && { program }),
    ...(members && { members }),
    ...(features && { features }),
  };
  const setups = Array.from({ length: 200 }, () => ({ ...randomSetup(random), ...chosen })).map(
    (setup) => ({ ...setup, features: [...new Set([...setup.features, ...forced])] }),
  );
  const candidates = setups.filter(isPossible).slice(0, 8);
  if (candidates.length === 0) misused("no cluster can have this start and these features", USAGE);
  // Only features are compared, or a program that has few would never be chosen.
  const alike = candidates.filter((setup) => setup.program === candidates[0]!.program);
  return { ...common, setup: mostNovel(alike, featurePairs, covered), steps: steps ?? randomSteps };
}

/** Prints a run's events, and records each step once its checks have passed. */
function follower({ setup: first }: Plan): (event: Event) => void {
  let [setup, taken]: [Setup, string | undefined] = [first, undefined];
  return ({ step, command, note, passed }) => {
    const seconds = `${Math.round((Date.now() - startMs) / 1_000)} s`.padStart(8);
    if (step) console.log(`${seconds}  ${step}`);
    if (command && flags.verbose) console.log(`${seconds}    ${command}`);
    if (note && flags.verbose) console.log(`${seconds}      ${note}`);
    if (passed?.codes.length) console.log(`${seconds}    health named ${passed.codes.join(", ")}`);
    taken = step ?? taken;
    if (passed === undefined) return;
    if (taken !== undefined && isOfCurrent(setup, taken)) {
      for (const each of coveredBy(setup, taken)) covered.add(each);
      if (flags.coverage) appendFileSync(flags.coverage, lineOf(commit, setup, taken));
    }
    setup = passed.setup;
  };
}

const failures: string[] = [];
let seed = positive("seed", flags.seed, USAGE);
do {
  const left = refreshCoverage();
  if (left?.length === 0) break;
  const plan = planOf(seed, left);
  const { setup } = plan;
  const build = (setup.program === "current" && underTest) || setup.program;
  console.log(
    `Seed ${seed}: ${setup.members} member(s) of ${build}, with ${setup.features.join(" ")}`,
  );
  const outcome = await runPlan(plan, follower(plan));
  const skipped = steps?.find((step) => step !== "random" && !outcome.plan.steps.includes(step));
  if (outcome.failure !== undefined) {
    console.log(
      `Seed ${seed} fails the check "${outcome.failure.check}": ${commandOf(outcome.plan)}`,
    );
    // Reducing the plan can take half an hour.
    console.log(outcome.failure.detail);
    failedRows.add(rowOf(outcome.plan.steps.at(-1) ?? plan.steps[0]!));
    const reduced = await reduce(outcome, runsMax);
    console.log(`\n${reportOf(reduced)}\n`);
    failures.push(`${outcome.failure.check}: ${commandOf(reduced.plan)}`);
  } else if (skipped !== undefined) {
    const forms = formsOf(skipped.split("=")[0]!, setup).join(" ") || "none";
    console.log(
      `The step ${skipped} was left out, since the cluster lacks a feature or members for it, or it is mistyped.`,
    );
    console.log(`Its forms for this cluster: ${forms}`);
    failures.push(`${skipped} was not possible`);
  } else console.log(`Seed ${seed} passed all checks after ${outcome.plan.steps.length} steps.`);
  seed += 1;
} while (untilMs ? Date.now() < untilMs : rows);

refreshCoverage();
if (untilMs || rows) console.log(coverageReport(covered));
console.log([`Failed seeds: ${failures.length}`, ...failures].join("\n  "));
process.exit(failures.length === 0 ? 0 : 1);
