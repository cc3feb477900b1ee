/** `npm run search`: looks for new faults for a given time. Exits with 1 if it finds one. */
import { randomInt } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { commitUnderTest } from "../../support/harness/commit.ts";
import { ROOT } from "../../support/harness/process.ts";
import { repeatCommand, runStage, type StageResult } from "../qualify/stage.ts";
import { ALL_COVERED, roundOf, SEEDS_PER_ROUND, type Turn } from "./turns.ts";

const DIRECTORY = join(".cache", "search");
const names = roundOf(1, DIRECTORY).map(({ name }) => name);
const USAGE = `npm run search -- --minutes M [options]
  --minutes M  how long to search
  --seed N     the first seed (default: a random one)
  --only a,b   take turns at only these

The kinds are: ${names.join(" ")}
${DIRECTORY} gets report.md, the logs of failed turns, and the rows that have passed.`;
/** One for each core of CI's machines. */
const TURNS_AT_ONCE = 2;
const TURN_MINUTES_MAX = 45;

const flags = flagsOf(
  {
    minutes: { type: "string" },
    seed: { type: "string", default: String(randomInt(2_000_000, 2 ** 30)) },
    only: { type: "string" },
  },
  USAGE,
);
const minutes = positive("minutes", flags.minutes ?? misused("--minutes is missing", USAGE), USAGE);
const firstSeed = Math.ceil(positive("seed", flags.seed, USAGE));
const chosen = flags.only?.split(",") ?? names;
const unknown = chosen.find((name) => !names.includes(name));
if (unknown !== undefined) misused(`there is no kind "${unknown}"`, USAGE);
mkdirSync(join(ROOT, DIRECTORY), { recursive: true });

const commit = commitUnderTest();
const end = AbortSignal.timeout(Math.ceil(minutes * 60_000));
const done: { turn: Turn; result: StageResult; log: string }[] = [];

async function take(turn: Turn, seed: number): Promise<void> {
  const log = join(ROOT, DIRECTORY, `${turn.name}-${seed}.log`);
  const result = await runStage(turn, log, { signal: end, minutesMax: TURN_MINUTES_MAX });
  done.push({ turn, result, log });
  if (result.outcome !== "FAILED") rmSync(log);
  // The next turn begins the table again.
  if (turn.coverage !== undefined && result.summary.some((line) => ALL_COVERED.test(line))) {
    rmSync(join(ROOT, turn.coverage), { force: true });
  }
}

const running = new Map<string, Promise<unknown>>();
for (let seed = firstSeed; !end.aborted; seed += SEEDS_PER_ROUND) {
  const round = roundOf(seed, DIRECTORY).filter(({ name }) => chosen.includes(name));
  // The seed chooses where a round begins, so that short searches reach every kind too.
  const first = firstSeed % round.length;
  for (const turn of [...round.slice(first), ...round.slice(0, first)]) {
    const turnsMax = turn.isAlone ? 1 : TURNS_AT_ONCE;
    while (running.size >= turnsMax || running.has(turn.name)) await Promise.race(running.values());
    if (end.aborted) break;
    const taken = take(turn, seed).then(() => running.delete(turn.name));
    running.set(turn.name, taken);
    if (turn.isAlone) await taken;
  }
}
await Promise.all(running.values());

const failed = done.filter(({ result }) => result.outcome === "FAILED");
const rows = chosen.map((name) => {
  const results = done.filter(({ turn }) => turn.name === name).map(({ result }) => result);
  const counts = ["passed", "FAILED", "stopped"].map(
    (wanted) => results.filter(({ outcome }) => outcome === wanted).length,
  );
  const spent = results.reduce((sum, result) => sum + result.minutes, 0);
  return `| ${name} | ${counts.join(" | ")} | ${spent.toFixed(1)} |\n`;
});
const failures = failed.map(
  ({ turn, log }) => `- ${relative(ROOT, log)}: \`${repeatCommand(turn)}\`\n`,
);
const report = `# Search: ${failed.length === 0 ? "nothing found" : "FAILED"}

Commit ${commit}, \`--minutes ${minutes} --seed ${firstSeed}\`.

| Kind | Turns passed | Failed | Stopped at the end | Minutes |
|---|--:|--:|--:|--:|
${rows.join("")}
${failures.join("")}`;
writeFileSync(join(ROOT, DIRECTORY, "report.md"), report);
console.log(`\n${report}`);
process.exitCode = failed.length === 0 ? 0 : 1;
