import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { filesBelow } from "./setup.mjs";
import { allTests, ALSO_QUICK, checksTime, SLOW, tierOf } from "./test-files.mjs";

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
    assert.ok(found.includes(`test/${name}.test.ts`), name);
  }
  const helpers = ["src", "test"]
    .flatMap((directory) => filesBelow(directory))
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .filter((path) => /\bIS_IDLE\b/.test(readFileSync(path, "utf8")));
  const known = ["test/harness/long-suite.ts", "test/harness/process.ts"];
  assert.deepEqual(
    helpers,
    known,
    "add the new helper's function to CHECKS_TIME in test-files.mjs",
  );
});
