import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT, run, temporaryDirectory } from "../../test/support/harness/process.ts";
import { filesBelow } from "../build/setup.mjs";
import { allTests, ALSO_QUICK, checksTime, isSimulation, SLOW, tierOf } from "./test-files.mjs";

test("tiers: every file that a list names exists", () => {
  const all = allTests();
  assert.deepEqual(
    [...ALSO_QUICK, ...SLOW].filter((path) => !all.includes(path)),
    [],
  );
});

test("tiers: a unit test is quick; a random one, one that starts a program, and any other is not", () => {
  assert.equal(tierOf("src/storage/wal/wal.test.ts"), "quick");
  assert.equal(tierOf("src/state/mvcc/key-index.prop.test.ts"), "full");
  assert.equal(tierOf("src/foundation/host/http/listen.test.ts"), "full");
  assert.equal(tierOf("test/new-suite/new.test.ts"), "full");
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
  assert.deepEqual(
    helpers,
    known,
    "add the new helper's function to CHECKS_TIME in test-files.mjs",
  );
});

test("simulations: none has a time limit or starts a cluster", () => {
  const simulations = allTests().filter(isSimulation);
  assert.ok(simulations.includes("test/simulated/sim/sim.test.ts"));
  const needsRealTime = (path: string) =>
    checksTime(path) || /harness\/(cluster|ctl|ports)\.ts/.test(readFileSync(path, "utf8"));
  assert.deepEqual(simulations.filter(needsRealTime), []);
});

test("simulations: with promises untracked, an unhandled rejection still fails the file", async () => {
  const path = join(temporaryDirectory("untracked"), "a.test.mjs");
  writeFileSync(
    path,
    `import { test } from "node:test";
     test("forgets", async () => { await 0; Promise.reject(new Error("nobody waits")); });`,
  );
  const env = { NODE_OPTIONS: "--require=./tools/test/untracked-promises.cjs" };
  const { code, stdout } = await run(process.execPath, ["--test", path], { cwd: ROOT, env });
  assert.equal(code, 1);
  assert.match(stdout, /nobody waits/);
});
