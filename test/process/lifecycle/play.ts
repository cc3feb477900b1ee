/**
 * Plays one cluster's life in the working directory. runs.ts starts it in namespaces of its own,
 * with a `Plan` on stdin, and reads one `Event` per line from its stdout.
 */
import { json } from "node:stream/consumers";
import { crc32 } from "node:zlib";
import { Prng } from "#base";
import { check } from "./checks.ts";
import { cellsOf, coveredBy, isOfCurrent, mostNovel, rowOf, stepPairs } from "./coverage.ts";
import { bootstrap, setupOf } from "./procedures.ts";
import type { Event, Plan } from "./runs.ts";
import { Violation } from "./shell.ts";
import { Site } from "./site.ts";
import { formsOf, possibleSteps, STEPS, take } from "./steps.ts";

const emit = (event: Event): void => console.log(JSON.stringify(event));

const plan = (await json(process.stdin)) as Plan;
const covered = new Set(plan.covered);
const random = new Prng(plan.seed);
const site = new Site(plan.setup, emit);

/** A step from one of the rows that has not run, or undefined if this cluster allows none. */
function stepFrom(rows: readonly string[]): string | undefined {
  const setup = setupOf(site);
  const wanted = (step: string) => rows.includes(rowOf(step)) && !covered.has(rowOf(step));
  const steps = possibleSteps(setup).filter((step) => wanted(step) && isOfCurrent(setup, step));
  const byRow = [...Map.groupBy(steps, rowOf).values()];
  if (byRow.length > 0) return random.pick(random.pick(byRow));
  if (!possibleSteps({ ...setup, program: "current" }).some(wanted)) return undefined;
  return setup.program === "etcd" ? "migrate" : "upgrade";
}

function randomStep(): string {
  const setup = setupOf(site);
  // Few steps apply to the other programs, so a run does not stay on them for long.
  const isOld = setup.program !== "current";
  if (isOld && random.chance(0.4)) return setup.program === "etcd" ? "migrate" : "upgrade";
  const names = Object.entries(STEPS).flatMap(([name, { weight = 1 }]) =>
    formsOf(name, setup).length > 0 ? Array<string>(weight).fill(name) : [],
  );
  const among = <T>(all: readonly T[], count: number) =>
    Array.from({ length: count }, () => random.pick(all));
  const candidates = among(names, 3).map((name) =>
    mostNovel(among(formsOf(name, setup), 16), cellsOf, covered),
  );
  // A table soon meets every feature, while most of its cells have still not run.
  const noveltyOf = (step: string) => (step.includes("/") ? cellsOf(step) : stepPairs(setup, step));
  return mostNovel(candidates, noveltyOf, covered);
}

async function play(step: string): Promise<void> {
  emit({ step });
  for (const each of coveredBy(site, step)) covered.add(each);
  // A step's choices do not depend on the steps before it, so that those can be left out.
  const codes = await check(site, await take(site, step, new Prng(plan.seed + crc32(step))));
  emit({ passed: { setup: setupOf(site), codes } });
}

try {
  await bootstrap(site, plan.setup.members);
  await check(site);
  emit({ passed: { setup: setupOf(site), codes: [] } });
  for (const planned of plan.steps) {
    if (planned === "random" && Date.now() >= (plan.untilMs ?? Infinity)) continue;
    const step = planned !== "random" ? planned : plan.rows ? stepFrom(plan.rows) : randomStep();
    if (step !== undefined && possibleSteps(setupOf(site)).includes(step)) await play(step);
  }
} catch (error) {
  let cause = error;
  try {
    // A member's exit explains whatever failed after it.
    site.checkExits();
  } catch (exit) {
    cause = exit;
  }
  const failure =
    cause instanceof Violation
      ? { check: cause.check, detail: cause.message }
      : { check: "the step completes", detail: (cause as Error).stack ?? String(cause) };
  emit({ failure });
}
process.stdout.write("", () => process.exit(0));
