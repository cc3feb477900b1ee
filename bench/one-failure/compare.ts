/**
 * Crosses faults with the ways in which clients connect. Exits with 1 if etcd does better.
 *
 * The client sends 25 requests a second with a deadline of 5 s, and watches a busy key, a quiet one
 * and one whose last event has been compacted. It keeps a lease and a lock with a TTL of 8 s, and
 * waits for another lock. The store is compacted every 2.5 s.
 *
 * Its endpoints are `one` (the failing member), `other` (a healthy follower), `all`, or `service`
 * (a TCP proxy that follows /readyz). `go-grpc`, `grpcio` and `gateway` are bare clients that only
 * reopen streams and log in again. With `expired`, tokens expire after 4 idle seconds.
 *
 * Holdfast's figures may exceed those of etcd by a quarter, plus a margin: 10 failed requests and 3
 * s of watch silence during the fault, and 2 failed requests and 50 ms of median latency afterward.
 * A row that misses this is repeated, and two of three attempts decide.
 */
import { appendFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorText } from "#base";
import { flagsOf, misused, positive } from "../../test/support/harness/arguments.ts";
import { commitUnderTest } from "../../test/support/harness/commit.ts";
import { type Kind, ROOT } from "../../test/support/harness/process.ts";
import {
  type Attempt,
  describeCoverage,
  parseCoverage,
  remainingRows,
  type Result,
} from "./comparison/coverage.ts";
import { measure, type Run } from "./comparison/measure.ts";
import { CHOICES, nameOf, type Row, rowNamed } from "./comparison/rows.ts";
import {
  failedOf,
  FLAWLESS,
  type Outcome,
  problemsOf,
  type Requests,
  verdictOf,
} from "./comparison/verdict.ts";
import { LIBRARIES } from "./libraries/all.ts";
import type { Connect } from "./libraries/client.ts";

const USAGE = `npm run build && node bench/one-failure/compare.ts [options]
  --seed N           chooses rows that cover every pair of values (default 1)
  --rows a,b         these instead, each as FAULT:ROLE:ENDPOINTS:LIBRARY:CREDENTIALS
  --coverage FILE    records each row, and leaves out the pairs that have passed
  --minutes N        begins no row after this time
  --list             prints the rows and runs none
  --once             fails a row at its first problem, without repeating it
  --fault-seconds N  how long the fault lasts (default 12, or 1 for stop and kill)
  --without-etcd     compares with a server that loses and fails nothing
${Object.entries(CHOICES)
  .map(([name, values]) => `${name.toUpperCase()}: ${values.join(", ")}`)
  .join("\n")}
link and crowd need a follower. kubernetes needs one or other, and none or certificate.
HOLDFAST_UNDER_TEST names another dist/program/main.js, and PYTHON another Python with grpcio.`;

const flags = flagsOf(
  {
    seed: { type: "string", default: "1" },
    rows: { type: "string" },
    coverage: { type: "string" },
    minutes: { type: "string", default: "Infinity" },
    list: { type: "boolean" },
    once: { type: "boolean" },
    "fault-seconds": { type: "string" },
    "without-etcd": { type: "boolean" },
  },
  USAGE,
);
const seconds = flags["fault-seconds"];
const faultSeconds = seconds === undefined ? undefined : positive("fault-seconds", seconds, USAGE);
const endMs = performance.now() + positive("minutes", flags.minutes, USAGE) * 60_000;
if (flags.coverage !== undefined && (flags["without-etcd"] || seconds !== undefined)) {
  misused(
    "--coverage records only standard runs: omit it, or --without-etcd and --fault-seconds",
    USAGE,
  );
}
const commit = commitUnderTest();
const libraries: Partial<Record<Row["library"], Connect>> = {};

function readCoverage(path: string | undefined): string {
  if (path === undefined) return "";
  mkdirSync(dirname(path), { recursive: true });
  return readFileSync(path, { encoding: "utf8", flag: "a+" });
}

async function measureAndPrint(kind: Kind, run: Run): Promise<Outcome> {
  const outcome = await measure(kind, run);
  const { during, after, watchGapMs, lost } = outcome;
  const describe = (requests: Requests): string =>
    `${failedOf(requests)} of ${requests.sent} failed, median ${requests.medianMs} ms`;
  console.log(
    `  ${kind}: ${describe(during)}; afterwards ${describe(after)}; watch gap ${watchGapMs} ms`,
  );
  for (const [text, count] of [during, after].flatMap(({ failures }) => Object.entries(failures))) {
    console.log(`    ${count} × ${text}`);
  }
  for (const [name, reason] of Object.entries(lost)) console.log(`    lost the ${name}: ${reason}`);
  return outcome;
}

async function attempt(run: Run): Promise<Attempt> {
  try {
    const etcd = flags["without-etcd"] ? FLAWLESS : await measureAndPrint("etcd", run);
    const holdfast = await measureAndPrint("holdfast", run);
    return { problems: problemsOf(holdfast, etcd), etcd, holdfast };
  } catch (error) {
    return { problems: { "the run stopped": errorText(error) } };
  }
}

async function compare(row: Row): Promise<Result> {
  const connect = (libraries[row.library] ??= await LIBRARIES[row.library]());
  const logs = join(ROOT, ".cache/one-failure", nameOf(row).replaceAll(":", "-"));
  rmSync(logs, { recursive: true, force: true });
  const attempts: Attempt[] = [];
  for (;;) {
    const logDirectory = join(logs, String(attempts.length + 1));
    const last = await attempt({ row, connect, faultSeconds, logDirectory });
    attempts.push(last);
    const problems = Object.entries(last.problems);
    for (const [name, text] of problems) console.log(`  problem: ${name}: ${text}`);
    if (problems.length > 0) console.log(`  logs: ${logDirectory}`);
    const verdict = verdictOf(attempts.map((one) => one.problems));
    if (verdict !== "repeat" || flags.once)
      return { row: nameOf(row), commit, hasPassed: verdict === "passed", attempts };
  }
}

let recorded = readCoverage(flags.coverage);
const rows =
  flags.rows
    ?.split(",")
    .map((name) => rowNamed(name) ?? misused(`there is no row ${name}`, USAGE)) ??
  remainingRows(positive("seed", flags.seed, USAGE), parseCoverage(recorded));
const failed: string[] = [];
for (const [at, row] of rows.entries()) {
  const startMs = performance.now();
  if (startMs > endMs) break;
  console.log(`${nameOf(row)} (${at + 1} of ${rows.length})`);
  if (flags.list) continue;
  const result = await compare(row);
  const line = `${JSON.stringify(result)}\n`;
  recorded += line;
  if (flags.coverage !== undefined) appendFileSync(flags.coverage, line);
  const tookSeconds = Math.round((performance.now() - startMs) / 1_000);
  console.log(`${result.hasPassed ? "Passed" : "Failed"} ${result.row} in ${tookSeconds} s`);
  if (result.hasPassed) continue;
  failed.push(result.row);
  console.log(`again: node bench/one-failure/compare.ts --rows ${result.row}`);
}
console.log(describeCoverage(parseCoverage(recorded)));
if (failed.length > 0) {
  console.log(`Failed rows: ${failed.join()}`);
  process.exitCode = 1;
}
