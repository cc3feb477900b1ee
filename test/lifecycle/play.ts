/**
 * Plays one cluster's life in the working directory. runs.ts starts it in namespaces of its own,
 * with a `Plan` on stdin, and reads one `Event` per line from its stdout.
 */
import { json } from "node:stream/consumers";
import { crc32 } from "node:zlib";
import { Prng } from "#base";
import { check } from "./checks.ts";
import { featurePairs, mostNovel, stepPairs } from "./coverage.ts";
import { bootstrap, setupOf } from "./procedures.ts";
import type { Event, Plan } from "./runs.ts";
import { Site, Violation } from "./site.ts";
import { possibleSteps, STEPS } from "./steps.ts";

const emit = (event: Event): void => console.log(JSON.stringify(event));

const plan = (await json(process.stdin)) as Plan;
const covered = new Set(plan.covered);
const random = new Prng(plan.seed);
const site = new Site(plan.setup, emit);

function cover(pairs: string[]): void {
  for (const pair of pairs) covered.add(pair);
  emit({ pairs });
}

function randomStep(): string {
  const setup = setupOf(site);
  // Few steps apply to the other programs, so a run does not stay on them for long.
  const isOld = setup.program !== "current";
  if (isOld && random.chance(0.4)) return setup.program === "etcd" ? "migrate" : "upgrade";
  const byName = [...Map.groupBy(possibleSteps(setup), (step) => step.split("=")[0]).values()];
  const candidates = Array.from({ length: 16 }, () => random.pick(random.pick(byName)));
  return mostNovel(candidates, (step) => stepPairs(setup, step), covered);
}

async function take(step: string): Promise<void> {
  const [name = "", variant = ""] = step.split("=");
  emit({ step });
  cover(stepPairs(site, step));
  // A step's choices do not depend on the steps before it, so that those can be left out.
  const own = new Prng(plan.seed + crc32(step));
  const mishap = await STEPS[name]!.take(site, {
    host: own.pick(site.hosts),
    variant,
    random: own,
  });
  const codes = await check(site, mishap ?? undefined);
  cover(featurePairs(site));
  emit({ passed: { setup: setupOf(site), codes } });
}

try {
  await bootstrap(site, plan.setup.members);
  await check(site);
  emit({ passed: { setup: setupOf(site), codes: [] } });
  cover(featurePairs(site));
  for (const step of plan.steps) {
    if (step === "random" && Date.now() < (plan.untilMs ?? Infinity)) await take(randomStep());
    else if (possibleSteps(setupOf(site)).includes(step)) await take(step);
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
