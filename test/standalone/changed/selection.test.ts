import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { test } from "node:test";
import { jobsFor } from "./selection.ts";

const linesFor = (...changed: string[]) => jobsFor(changed, 7).map(({ words }) => words.join(" "));

test("test:changed: a change in any module → selects a test with real processes", () => {
  for (const module of globSync("src/*/*/")) {
    const lines = linesFor(`${module}/index.ts`);
    assert.ok(
      lines.some((line) => /^--test test\/(process|external)\//.test(line)),
      module,
    );
  }
});

test("test:changed: a file that a mutant patches → that mutant's trial comes first", () => {
  assert.match(linesFor("src/state/mvcc/compaction.ts")[0]!, /trial\.ts 19179-\S+ 7 30$/);
});

test("test:changed: no change → only the simulators, each once", () => {
  const lines = linesFor();
  assert.ok(lines.every((line) => line.includes("test/simulated/")));
  assert.deepEqual(lines, [...new Set(lines)]);
});

test("test:changed: a shared file, an example or a test's helper → selects a test that uses it", () => {
  const paths = ["package-lock.json", "bin/holdfast", "src/main.ts", "examples/lock.ts"];
  paths.push("test/support/harness/process.ts", "test/process/fleet/helper.ts", "README.md");
  for (const path of paths) assert.ok(linesFor(path).length > linesFor().length, path);
});
