import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { STAGES } from "../../test/standalone/qualify/gate.ts";
import { filesBelow } from "../build/setup.mjs";
import { GATE_ONLY } from "./gate-only.ts";
import { LONG_MEMBERS, MEMBERS, membersOf } from "./members.ts";
import { planJobs } from "./plan.ts";
import {
  allTests,
  ALSO_QUICK,
  checksTime,
  isInLongSuite,
  isSimulation,
  reaches,
  SLOW,
  takesSeed,
  tierOf,
} from "./tiers.ts";

const all = allTests();
const read = (path: string): string => readFileSync(path, "utf8");
const isInCi = (path: string): boolean => tierOf(path) !== "gate";

test("tiers: every file that a list names exists", () => {
  const tables = [...Object.keys(MEMBERS), ...Object.keys(LONG_MEMBERS)];
  const named = [...ALSO_QUICK, ...SLOW, ...Object.values(GATE_ONLY).flat(), ...tables];
  assert.deepEqual(
    named.filter((path) => !all.includes(path)),
    [],
  );
});

test("tiers: a unit test is quick; a random one, one that starts a program, and any other is not", () => {
  assert.equal(tierOf("src/storage/wal/wal.test.ts"), "quick");
  assert.equal(tierOf("src/state/mvcc/key-index.prop.test.ts"), "full");
  assert.equal(tierOf("src/foundation/host/http/listen.test.ts"), "full");
  assert.equal(tierOf("test/new-suite/new.test.ts"), "full");
});

test("tiers: every file that declares tests → a job of CI or of the gate runs it, once", () => {
  const declaring: string[] = ["bench", "deploy", "src", "test", "tools"]
    .flatMap((directory) => filesBelow(directory))
    .filter((path) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(path));
  const filesOf = (paths: string[], isLong: boolean) =>
    planJobs(paths, isLong).flatMap(({ files }) => files);
  const inCi = filesOf(all.filter(isInCi), false);
  const inGate = filesOf(all.filter(isInLongSuite), true).filter((path) => !isInCi(path));
  assert.deepEqual([...inCi, ...inGate].sort(), declaring.sort());
  assert.match(read(".ci/run"), /^npm test -- --strict[^]*^npm run test:full -- --strict/m);
  assert.ok(STAGES.some(({ command }) => /test\.mjs --long --strict .*--idle/.test(command)));
});

test("tiers: a file or its helper leaves something to the long suite → that suite runs the file", () => {
  const leaving = all.filter(
    (path) => !path.startsWith("tools/test/") && /long suite"/.test(read(path)),
  );
  for (const path of [
    ...leaving,
    "test/process/recovery/forks.test.ts",
    "test/process/robustness/partition.test.ts",
    "src/state/mvcc/key-index.prop.test.ts",
  ]) {
    assert.ok(isInLongSuite(path), path);
  }
  assert.ok(!isInLongSuite("test/process/e2e/http.test.ts"), "the gate does not repeat CI");
  assert.ok(takesSeed("test/process/robustness/partition.test.ts"));
});

test("tiers: each promise of docs/guarantees.md → CI runs a test that checks it", () => {
  const [, table = ""] = read("docs/guarantees.md").split("| Promise | Checked by |");
  const rows = table.match(/^\| \w.*/gm) ?? [];
  assert.ok(rows.length > 10);
  for (const row of rows) {
    for (const path of row.match(/(?<=`)(test|src)\/[^`]+/g)) {
      const declared = /^export (?:async )?(?:function|class|const) (\w+)/m.exec(read(path))?.[1];
      const uses = (file: string) =>
        declared !== undefined && reaches(file, new RegExp(`^export .*\\b${declared}\\b`, "m"));
      const checks = path.endsWith(".test.ts") ? [path] : all.filter(uses);
      assert.ok(checks.some(isInCi), path);
    }
  }
});

test("members: a cluster counts as three, a single server as two, and a unit test as none", () => {
  assert.equal(membersOf("test/process/recovery/forks.test.ts", false), 3);
  assert.equal(membersOf("test/external/compat/differential.test.ts", false), 2);
  assert.equal(membersOf("src/storage/wal/wal.test.ts", false), 0);
});

test("time limits: their files are found, also those whose limit is in a helper", () => {
  const found = allTests().filter(checksTime);
  for (const name of ["e2e/leader-stop", "e2e/watch", "fleet/bucket", "guard/partition"]) {
    assert.ok(found.includes(`test/process/${name}.test.ts`), name);
  }
  const helpers = ["src", "test"]
    .flatMap((directory) => filesBelow(directory))
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .filter((path) => /\bIS_IDLE\b/.test(readFileSync(path, "utf8")));
  const known = ["test/support/harness/long-suite.ts", "test/support/harness/process.ts"];
  assert.deepEqual(helpers, known, "add the new helper's function to CHECKS_TIME in tiers.ts");
});

test("simulations: none has a time limit or starts a cluster", () => {
  const simulations = allTests().filter(isSimulation);
  assert.ok(simulations.includes("test/simulated/sim/sim.test.ts"));
  const needsRealTime = (path: string) =>
    checksTime(path) || /harness\/(cluster|ctl|ports)\.ts/.test(readFileSync(path, "utf8"));
  assert.deepEqual(simulations.filter(needsRealTime), []);
});
