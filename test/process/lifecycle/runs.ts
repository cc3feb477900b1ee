/** Runs each plan in namespaces of its own, which have no route out, and reduces failing plans. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, globSync, mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { isDeepStrictEqual } from "node:util";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { atExit, cleanEnv, ROOT, temporaryDirectory } from "../../support/harness/process.ts";
import { PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";
import { skipWithoutS3 } from "../../support/harness/s3.ts";
import { isPossible, type Setup, toggled } from "./features.ts";

export interface Plan {
  readonly seed: number;
  readonly setup: Setup;
  /** A step that is not possible when its turn comes is left out. "random" lets the seed choose. */
  readonly steps: readonly string[];
  /** Random steps prefer other pairs than these. */
  readonly covered?: readonly string[];
  /** Random steps are taken from these rows only, each row once. */
  readonly rows?: readonly string[];
  /** No random step begins after this time. */
  readonly untilMs?: number;
  /** In place of HOLDFAST_UNDER_TEST. */
  readonly underTest?: string;
}

interface Failure {
  readonly check: string;
  readonly detail: string;
}

export interface Event {
  readonly step?: string;
  readonly command?: string;
  readonly note?: string;
  /** The checks have passed. `codes` are the findings that named a mishap. */
  readonly passed?: { readonly setup: Setup; readonly codes: string[] };
  readonly failure?: Failure;
}

export interface Outcome {
  /** With the steps that were taken. */
  readonly plan: Plan;
  readonly events: readonly Event[];
  readonly failure: Failure | undefined;
  /** Where the members' logs of a failed run are. */
  readonly logs: string;
}

/** Why the test cannot run on this machine, or false. */
export function whatIsMissing(): string | false {
  const missing = ["age-keygen", "cc", "nft"].find(
    (name) => spawnSync(name, ["--version"]).status !== 0,
  );
  return (
    namespacesMissing() ||
    etcdBinaries().skip ||
    skipWithoutS3 ||
    (missing !== undefined && `${missing} is not installed`) ||
    skipWithoutRelease(PREVIOUS)
  );
}

export async function runPlan(plan: Plan, onEvent?: (event: Event) => void): Promise<Outcome> {
  const cwd = temporaryDirectory("lifecycle");
  const main = resolve(ROOT, plan.underTest ?? process.env["HOLDFAST_UNDER_TEST"] ?? "src/main.ts");
  const spaces = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child"];
  // The shell is process 1, and reaps the processes that commands leave in the background.
  const play = [process.execPath, "--no-deprecation", join(import.meta.dirname, "play.ts")];
  const child = spawn("unshare", [...spaces, "sh", "-c", '"$@"; exit $?', "sh", ...play], {
    cwd,
    env: cleanEnv({ HOLDFAST_UNDER_TEST: main, TMPDIR: cwd }),
    stdio: ["pipe", "pipe", "inherit"],
  });
  atExit(() => child.kill("SIGKILL"));
  const closed = once(child, "close");
  child.stdin.end(JSON.stringify(plan));
  const events: Event[] = [];
  for await (const line of createInterface({ input: child.stdout })) {
    events.push(JSON.parse(line) as Event);
    onEvent?.(events.at(-1)!);
  }
  const [code] = await closed;
  if (code !== 0) events.push({ failure: { check: "the test runs", detail: `exit code ${code}` } });
  const failure = events.find((event) => event.failure)?.failure;
  const logs = join(ROOT, ".cache", "lifecycle", `${plan.seed}-${Date.now()}`);
  if (failure !== undefined) keepLogs(cwd, logs);
  rmSync(cwd, { recursive: true, force: true });
  const steps = events.flatMap(({ step }) => step ?? []);
  return { plan: { ...plan, steps }, events, failure, logs };
}

function keepLogs(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const path of globSync("*/log", { cwd: from })) {
    copyFileSync(join(from, path), join(to, path.replace("/", ".")));
  }
}

/** Leaves out steps, then members and features, and keeps each change if the same check fails. */
export async function reduce(failed: Outcome, runsMax: number): Promise<Outcome> {
  let best = failed;
  let runs = 0;
  const attempt = async (changes: Partial<Setup>, steps = best.plan.steps): Promise<void> => {
    const plan = { ...best.plan, setup: { ...best.plan.setup, ...changes }, steps };
    if (runs >= runsMax || !isPossible(plan.setup) || isDeepStrictEqual(plan, best.plan)) return;
    runs += 1;
    const outcome = await runPlan(plan);
    const isSame = outcome.failure?.check === failed.failure?.check;
    rmSync((isSame ? best : outcome).logs, { recursive: true, force: true });
    if (isSame) best = outcome;
  };
  // Most faults need only the last step, on the cluster as it was then.
  const before = failed.events.findLast(({ passed }) => passed)?.passed?.setup ?? {};
  await attempt(before, failed.plan.steps.slice(-1));
  for (let at = best.plan.steps.length - 2; at >= 0; at -= 1) {
    await attempt({}, best.plan.steps.toSpliced(at, 1));
  }
  for (const members of [1, 3]) if (members < best.plan.setup.members) await attempt({ members });
  for (const name of best.plan.setup.features.toReversed()) {
    await attempt(toggled(best.plan.setup, name));
  }
  return best;
}

export function commandOf({ seed, setup, steps }: Plan): string {
  const cluster = `--start ${setup.program} --members ${setup.members}`;
  const rest = `--features '${setup.features.join()}' --steps '${steps.join()}'`;
  return `npm run lifecycle -- --seed ${seed} ${cluster} ${rest}`;
}

/** A failed run as shell commands, with what went wrong and how to repeat it. */
export function reportOf({ plan, events, failure, logs }: Outcome): string {
  const script = events.flatMap(({ step, command }) => command ?? (step ? `\n# ${step}` : []));
  return [
    "# The programs host and ca are in test/process/lifecycle/bin/.",
    ...script,
    `\nFailed check: ${failure?.check}\n${failure?.detail}`,
    `Logs: ${logs}`,
    `Repeat with: ${commandOf(plan)}`,
  ].join("\n");
}
