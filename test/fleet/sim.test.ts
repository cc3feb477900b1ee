/** The seeds run in a process of their own, where promises cost less than under the test runner. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { randomRuns } from "../harness/long-suite.ts";
import { run } from "../harness/process.ts";
import { FAULTS } from "./sim-world.ts";

const SEEDS = randomRuns(20, 1_000);

test("fleet simulation: keeps one cluster and a quorum with data, changes one member at a time, and converges", async () => {
  const args = [join(import.meta.dirname, "sim-main.ts"), "1", String(SEEDS)];
  const { code, stdout, stderr } = await run(process.execPath, args, { deadlineMs: 5_000_000 });
  assert.equal(code, 0, stderr);
  assert.deepEqual(Object.keys(JSON.parse(stdout)).sort(), [...new Set(FAULTS)].sort());
});
