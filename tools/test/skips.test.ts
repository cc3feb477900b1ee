import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { cleanEnv, temporaryDirectory } from "../../test/support/harness/process.ts";
import { skipWithout } from "../../test/support/harness/programs.ts";
import { summarizeSkips } from "./skips.mjs";

test("skip summary: groups a real run's skips by reason, and expects only the long suite's", () => {
  const cwd = temporaryDirectory("skips");
  writeFileSync(
    join(cwd, "a.test.mjs"),
    `import { describe, test } from "node:test";
     test("runs", { skip: false }, () => {});
     test("slow", { skip: "part of the long suite" }, () => {});
     test("late", (t) => t.skip("needs zsh"));
     describe("silent", { skip: true }, () => {});`,
  );
  const args = ["--test", `--test-reporter=${join(import.meta.dirname, "skip-reporter.mjs")}`];
  const { NODE_TEST_CONTEXT: _, ...env } = cleanEnv();
  const { stdout } = spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
  const skips = stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.deepEqual(summarizeSkips(skips, false), {
    expected: ["1 skipped: in the long suite (npm run test:long) [a.test.mjs]"],
    unexpected: ["1 skipped: needs zsh [a.test.mjs]", "1 skipped: no reason given [a.test.mjs]"],
  });
  assert.equal(summarizeSkips(skips, true).unexpected.length, 3);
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
