import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Background, temporaryDirectory } from "../../test/support/harness/process.ts";

test("name reporter: lists the tests that a pattern selects, and nothing if it selects none", async () => {
  const file = join(temporaryDirectory("names"), "a.test.mjs");
  const tests = `test("apple", () => {}); test("pear", () => {});`;
  writeFileSync(file, `import { test } from "node:test"; ${tests}`);
  const reporter = `--test-reporter=${join(import.meta.dirname, "name-reporter.mjs")}`;
  for (const [pattern, listed] of Object.entries({ apple: "apple\n", plum: "" })) {
    const args = ["--test", reporter, `--test-name-pattern=${pattern}`, file];
    const runner = new Background(process.execPath, args, {});
    assert.equal(await runner.exited, 0);
    assert.equal(runner.stdout, listed);
  }
});
