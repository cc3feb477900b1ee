/** Which command runs which test files, and which of them share a process. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { filesBelow } from "../build/setup.mjs";

const UNIT_PLACES = /^(src|test\/(support\/(fakes|model)|simulated\/service))\//;
const IS_RANDOM = /\.(prop|fuzz)\.test\.ts$/;
/** Unit tests that take over about 4 s each, and are left to `npm run test:full`. */
export const SLOW = [
  "src/programs/ctl/operate/operate.test.ts",
  "src/programs/disaster/command.test.ts",
  "src/programs/utl/command.test.ts",
  "src/state/datadir/import-store.test.ts",
  "src/state/datadir/interrupted.test.ts",
  "src/state/datadir/take-store.test.ts",
  "src/state/mvcc/restore.test.ts",
  "src/state/watch/large-revision.test.ts",
  "src/storage/backend/bbolt-snapshot.test.ts",
  "src/storage/backend/lmdb-cursor.test.ts",
  "src/storage/backend/page-check.test.ts",
  "src/storage/backend/page-scan.test.ts",
  "src/storage/backend/reopen.test.ts",
  "src/storage/backend/verify.test.ts",
  "src/storage/wal/segment-reader.test.ts",
  "test/simulated/service/cold-store.test.ts",
  "test/simulated/service/large-answers.test.ts",
];
/** What `npm test` runs beside the unit tests. These need neither root nor another program. */
export const ALSO_QUICK = [
  "test/process/client/docs.test.ts",
  "test/process/console/server.test.ts",
  "test/process/e2e/gateway.test.ts",
  "test/process/e2e/programs.test.ts",
  "test/process/e2e/services.test.ts",
  "test/simulated/sim/quick.test.ts",
  "tools/generate/reference/main.test.ts",
  "tools/lint/surface.test.ts",
  "tools/test/test-files.test.ts",
  "tools/lint/tidy.test.ts",
];
/** These run on simulated time or on none, so a lack of CPU time cannot fail them. */
const SIMULATIONS =
  /^test\/simulated\/(sim|client|cluster|explore)\/|[./](sim|simulation|prop|fuzz|codecs\.contract)\.test\.ts$/;
/** `assertStopsGracefully` is the one helper that reads IS_IDLE. */
const CHECKS_TIME = /\b(IS_IDLE|assertStopsGracefully)\b/;

const STARTS_PROCESSES = /from "node:child_process"|\/harness\//;
/** A top-level hook would apply to every file of a batch. */
const HAS_HOOKS = /^(before|after)(Each)?\(/m;
const BATCH_FILES = 16;

export function allTests() {
  return ["src", "test", "tools", "bench"]
    .flatMap((directory) => filesBelow(directory))
    .filter((path) => path.endsWith(".test.ts"));
}

/** "quick" if `npm test` runs the file, and "full" if `npm run test:full` does. */
export function tierOf(path) {
  if (ALSO_QUICK.includes(path)) return "quick";
  const isUnit = UNIT_PLACES.test(path) && !IS_RANDOM.test(path) && runsInProcess(path);
  return isUnit && !SLOW.includes(path) ? "quick" : "full";
}

/** Whether the file has time limits, which apply only on an idle machine. */
export function checksTime(path) {
  return !path.startsWith("tools/") && CHECKS_TIME.test(readFileSync(path, "utf8"));
}

/** Whether the file only computes. `npm run test:full` runs it while the other files wait. */
export function isSimulation(path) {
  return SIMULATIONS.test(path);
}

function runsInProcess(path) {
  if (!UNIT_PLACES.test(path) && !path.startsWith("test/simulated/cluster/")) return false;
  return !STARTS_PROCESSES.test(readFileSync(path, "utf8"));
}

/** Tests beside the code, apart from random tests and those that start other programs. */
export function isUnitTest(path) {
  if (!/^(src|test\/support\/fakes)\//.test(path) || IS_RANDOM.test(path)) return false;
  return runsInProcess(path);
}

/**
 * Returns the files to give to the test runner, which starts a process for each. Loading the
 * sources takes longer than most tests do, so test files that start no other program are batched:
 * each generated file in `directory` imports several of them. The runner goes by name, so the
 * batches start in the order of `paths`.
 */
export function batchTests(paths, directory) {
  const shared = paths.filter(
    (path) =>
      (runsInProcess(path) || isSimulation(path)) && !HAS_HOOKS.test(readFileSync(path, "utf8")),
  );
  const files = paths.filter((path) => !shared.includes(path));
  mkdirSync(directory, { recursive: true });
  for (let first = 0; first < shared.length; first += BATCH_FILES) {
    const batch = shared.slice(first, first + BATCH_FILES);
    const number = String(first).padStart(4, "0");
    const file = join(directory, `${number}-${batch[0].replaceAll("/", "-")}.mjs`);
    writeFileSync(file, batch.map((path) => `import ${JSON.stringify(resolve(path))};\n`).join(""));
    files.push(file);
  }
  return files;
}
