import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithout } from "../../test/support/harness/programs.ts";
import { summarizeSkips } from "./skips.ts";

test("skip summary: a test of the long suite is skipped → expected, except in that suite", () => {
  const skips = ["in the long suite", "part of the long suite"].map((reason) => ({
    file: "a.test.ts",
    reason,
  }));
  const lines = ["2 skipped: in the long suite (npm run test:long) [a.test.ts]"];
  assert.deepEqual(summarizeSkips(skips, false), { expected: lines, unexpected: [] });
  assert.deepEqual(summarizeSkips(skips, true), { expected: [], unexpected: lines });
});

test("skip summary: a missing program or release is never expected", () => {
  const reasons = [skipWithout("no-such-program"), "commit 927305d6 is missing"];
  const skips = reasons.map((reason) => ({ file: "a.test.ts", reason }));
  assert.deepEqual(summarizeSkips(skips, false), {
    expected: [],
    unexpected: [
      "1 skipped: no-such-program is not on PATH [a.test.ts]",
      "1 skipped: commit 927305d6 is missing [a.test.ts]",
    ],
  });
});
