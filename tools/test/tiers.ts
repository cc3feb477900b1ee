/** Which command runs which test files. docs/internals/testing.md describes the tiers. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { filesBelow } from "../build/setup.mjs";
import { GATE_ONLY } from "./gate-only.ts";
import { longSettings } from "./long-settings.ts";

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
  "tools/test/tiers.test.ts",
  "tools/lint/tidy.test.ts",
];
/** These run on simulated time or on none, so a lack of CPU time cannot fail them. */
const SIMULATIONS =
  /^test\/simulated\/(sim|client|cluster|explore)\/|[./](sim|simulation|prop|fuzz|codecs\.contract)\.test\.ts$/;
/** `assertStopsGracefully` is the one helper that reads IS_IDLE. */
const CHECKS_TIME = /\b(IS_IDLE|assertStopsGracefully)\b/;
const LONG_NAMES = ["SKIP_UNLESS_LONG", "IS_LONG", "randomRuns", ...Object.keys(longSettings(1))];
const VARIES_IN_LONG_SUITE = new RegExp(`\\b(${LONG_NAMES.join("|")})\\b`);

const STARTS_PROCESSES = /from "node:child_process"|\/harness\//;
/** A top-level hook would apply to every file of a batch. */
const HAS_HOOKS = /^(before|after)(Each)?\(/m;

const texts = new Map<string, string>();
const textOf = (path: string): string =>
  texts.getOrInsertComputed(path, () => readFileSync(path, "utf8"));

/** Whether the file matches, or a helper that it imports, even indirectly. */
export function reaches(path: string, pattern: RegExp): boolean {
  const found = new Set([path]);
  for (const file of found) {
    if (pattern.test(textOf(file))) return true;
    for (const [, specifier] of textOf(file).matchAll(/^(?:import .*|\}) from "(\.[^"]+)";$/gm)) {
      const helper = join(dirname(file), specifier!);
      if (/^(test|bench)\/(?!.*long-suite)/.test(helper)) found.add(helper);
    }
  }
  return false;
}

export function allTests(): string[] {
  return ["src", "test", "tools", "bench"]
    .flatMap((directory): string[] => filesBelow(directory))
    .filter((path) => path.endsWith(".test.ts"));
}

/** `npm test` runs "quick", and `npm run test:full` "full". CI runs both. */
export function tierOf(path: string): "quick" | "full" | "gate" {
  if (Object.values(GATE_ONLY).flat().includes(path)) return "gate";
  if (ALSO_QUICK.includes(path)) return "quick";
  const isUnit = UNIT_PLACES.test(path) && !IS_RANDOM.test(path) && runsInProcess(path);
  return isUnit && !SLOW.includes(path) ? "quick" : "full";
}

/** Whether CI leaves out the file, or some of its tests, random runs or time limits. */
export function isInLongSuite(path: string): boolean {
  if (path.startsWith("tools/test/")) return false;
  return tierOf(path) === "gate" || checksTime(path) || reaches(path, VARIES_IN_LONG_SUITE);
}

/** Whether the search can give the file new seeds. */
export function takesSeed(path: string): boolean {
  return !path.startsWith("tools/test/") && reaches(path, /"SEED"|env\.SEED\b/);
}

/** Whether the file has time limits, which apply only on an idle machine. */
export function checksTime(path: string): boolean {
  return !path.startsWith("tools/") && CHECKS_TIME.test(textOf(path));
}

/** Whether the file only computes. It runs while the other files wait. */
export function isSimulation(path: string): boolean {
  return SIMULATIONS.test(path);
}

function runsInProcess(path: string): boolean {
  return UNIT_PLACES.test(path) && !STARTS_PROCESSES.test(textOf(path));
}

/** Tests beside the code, apart from random tests and those that start other programs. */
export function isUnitTest(path: string): boolean {
  return /^(src|test\/support\/fakes)\//.test(path) && !IS_RANDOM.test(path) && runsInProcess(path);
}

export function canShareProcess(path: string): boolean {
  return (runsInProcess(path) || isSimulation(path)) && !HAS_HOOKS.test(textOf(path));
}
