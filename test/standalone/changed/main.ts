/**
 * `npm run test:changed`: the check before a commit. It runs `npm test`, and then as much of
 * selection.ts as fits into the rest of ten minutes.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { flagsOf, positive } from "../../support/harness/arguments.ts";
import { ROOT } from "../../support/harness/process.ts";
import { type Job, jobsFor } from "./selection.ts";

const USAGE = `npm run test:changed -- [options]
  --since REF  the changes are those since this commit (default HEAD)
  --seed N     in place of a random seed, to repeat a failure
  --minutes M  the time limit (default 10)`;

/** Shows that a job had failed before the time ran out. The runner marks stopped files too. */
const FAILURE_LINE = /^ *✖ (?!failing tests|\S+\.test\.ts)|^seed \d+:|FAILED/m;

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
const git = (...words: string[]): string[] =>
  execFileSync("git", words, { encoding: "utf8" }).split("\n").filter(Boolean);
const changed = [
  ...git("diff", "--name-only", flags.since),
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
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.on(signal, () => (stopAll(), process.exit(130)));
}

async function run({ words, failure }: Job): Promise<"passed" | "FAILED" | "no time for"> {
  if (performance.now() >= endMs) return "no time for";
  const child = spawn(process.execPath, [...process.execArgv, ...words], { env, detached: true });
  groups.add(child.pid!);
  child.on("exit", () => groups.delete(child.pid!));
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
  const [code] = await once(child, "close");
  if (code === 0 && failure?.test(printed) !== true) return "passed";
  if (performance.now() >= endMs && !FAILURE_LINE.test(printed)) return "no time for";
  console.log(printed);
  return "FAILED";
}

if (spawnSync(process.execPath, ["tools/test/test.mjs"], { stdio: "inherit" }).status !== 0) {
  process.exit(1);
}
const queue = jobsFor(changed, seed);
const counts = { passed: 0, FAILED: 0, "no time for": 0 };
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
console.log(
  `${counts.passed} passed, ${counts.FAILED} failed and ${counts["no time for"]} left to CI, ` +
    `in ${Math.round(performance.now() / 1_000)} s`,
);
process.exitCode = counts.FAILED === 0 ? 0 : 1;
