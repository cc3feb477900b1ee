/**
 * `npm run test:changed`: the check before a commit. It runs `npm test`, and then as much of
 * selection.ts as fits into the rest of ten minutes.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { atExit, ROOT } from "../../support/harness/process.ts";
import { type Job, jobsFor } from "./selection.ts";

const USAGE = `npm run test:changed -- [options]
  --since REF  the changes are those since this commit (default HEAD)
  --seed N     in place of a random seed, to repeat a failure
  --minutes M  the time limit, which does not stop npm test (default 10)`;

/** Shows that a job had failed before the time ran out. The runner marks stopped files too. */
const FAILURE_LINE = /^ *✖ (?!failing tests|\S+\.test\.ts)|^seed \d+:|FAILED/m;
const NOTHING_RAN = /^ℹ pass 0$/m;

const flags = flagsOf(
  {
    since: { type: "string", default: "HEAD" },
    seed: { type: "string", default: String(randomInt(1, 2 ** 30)) },
    minutes: { type: "string", default: "10" },
  },
  USAGE,
);
const seed = positive("seed", flags.seed, USAGE);
const endMs = 60_000 * positive("minutes", flags.minutes, USAGE);
function git(...words: string[]): string[] {
  const { status, stdout, stderr } = spawnSync("git", words, { encoding: "utf8" });
  if (status !== 0) misused(`cannot list the changes: ${stderr?.trim()}`, USAGE);
  return stdout.split("\n").filter(Boolean);
}
const changed = [
  ...git("diff", "--name-only", "--no-renames", "--merge-base", flags.since, "--"),
  ...git("ls-files", "--others", "--exclude-standard"),
];
const env = {
  NODE_COMPILE_CACHE: join(ROOT, ".cache", "compiled"),
  HOLDFAST_UNDER_TEST: join(ROOT, "dist", "program", "main.js"),
  ...process.env,
  SEED: String(seed),
};
const groups = new Set<number>();
const stopAll = (): void => groups.forEach((pid) => process.kill(-pid, "SIGTERM"));
atExit(stopAll);
const counts = { passed: 0, FAILED: 0, skipped: 0, "stopped unfinished": 0, "not started": 0 };

async function run({ words, failure }: Job): Promise<keyof typeof counts> {
  if (performance.now() >= endMs) return "not started";
  const child = spawn(process.execPath, [...process.execArgv, ...words], { env, detached: true });
  groups.add(child.pid!);
  child.on("exit", () => groups.delete(child.pid!));
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
  const [code] = await once(child, "close");
  if (code === 0 && failure?.test(printed) !== true)
    return NOTHING_RAN.test(printed) ? "skipped" : "passed";
  if (performance.now() >= endMs && !FAILURE_LINE.test(printed)) return "stopped unfinished";
  console.log(printed);
  return "FAILED";
}

if (spawnSync(process.execPath, ["tools/test/test.mjs"], { stdio: "inherit" }).status !== 0) {
  process.exit(1);
}
const queue = jobsFor(changed, seed);
console.log(`\nNow ${queue.length} more jobs, for ${changed.length} changed files.`);
setTimeout(stopAll, endMs - performance.now()).unref();
// Tests of processes wait for half of their time, so one more job runs than there are cores.
const workers = Array.from({ length: availableParallelism() + 1 }, async () => {
  for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
    const outcome = await run(job);
    counts[outcome] += 1;
    console.log(`${outcome}: SEED=${seed} node ${job.words.join(" ")}`);
  }
});
await Promise.all(workers);
const totals = Object.entries(counts).map(
  ([outcome, count]) => `${count} ${outcome.toLowerCase()}`,
);
console.log(`${totals.join(", ")}, in ${Math.round(performance.now() / 1_000)} s`);
process.exitCode = counts.FAILED === 0 ? 0 : 1;
