import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Background, temporaryDirectory } from "../../test/support/harness/process.ts";

test("progress reporter: prints a failure while the run goes on, and records only files that passed in full", async (t) => {
  const directory = temporaryDirectory("progress");
  const [passed, release] = [join(directory, "passed"), join(directory, "release")];
  const bodies = {
    a: `test("waits", async () => {
          while (!fs.existsSync(${JSON.stringify(release)}))
            await new Promise((resolve) => setTimeout(resolve, 10));
        });`,
    b: `test("outer", (t) => t.test("breaks", () => { throw new Error("the cause" + "\\n".repeat(200) + "the end"); }));`,
    c: `test("skipped", { skip: "needs zsh" }, () => {});`,
    d: `test("passes", () => {}); process.on("exit", () => (process.exitCode = 3));`,
    e: `test("passes", () => {});`,
  };
  const files = Object.entries(bodies).map(([name, body]) => {
    const path = join(directory, `${name}.test.mjs`);
    writeFileSync(path, `import fs from "node:fs"; import { test } from "node:test"; ${body}`);
    return path;
  });
  const reporter = `--test-reporter=${join(import.meta.dirname, "progress-reporter.mjs")}`;
  const args = ["--test", "--test-concurrency=2", reporter, ...files];
  const runner = new Background(process.execPath, args, { PASSED_FILE: passed });
  t.after(() => runner.end());
  await runner.until((text) => /^!! .*b\.test\.mjs: breaks\n!! Error: the cause$/m.test(text));
  assert.ok(!existsSync(passed) || !readFileSync(passed, "utf8").includes("a.test.mjs"));
  writeFileSync(release, "");
  assert.equal(await runner.exited, 1);
  assert.match(runner.stdout, /^!! \(\d+ lines left out\)\n(!! \n)+!! the end$/m);
  assert.doesNotMatch(runner.stdout, /: outer$/m);
  assert.deepEqual(
    readFileSync(passed, "utf8")
      .match(/\w(?=\.test\.mjs)/g)
      ?.sort(),
    ["a", "e"],
  );
});
