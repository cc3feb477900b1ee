import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { RUNTIME_FLAGS } from "./runtime-flags.ts";

// V8 only prints a warning for an unknown flag that is set at run time. On the command line, it is
// an error.
test("V8 flags: the runtime has each one that the sources or the launcher set", () => {
  const root = `${import.meta.dirname}/../../../..`;
  const texts = globSync(["src/**/*.ts", "tools/build/program/*.cjs"], { cwd: root })
    .concat("bin/holdfast")
    .map((path) => readFileSync(`${root}/${path}`, "utf8"));
  const literals = texts.flatMap((text) =>
    [...text.matchAll(/(?:setFlagsFromString\(|tuning=)"(--.*?)"/g)].flatMap(([, flags]) =>
      flags.split(" "),
    ),
  );
  assert.ok(literals.includes("--expose-gc") && literals.includes("--max-semi-space-size=8"));
  const { status, stderr } = spawnSync(process.execPath, [
    ...RUNTIME_FLAGS,
    ...literals,
    "-e",
    "0",
  ]);
  assert.deepEqual([status, String(stderr)], [0, ""]);
});

// Regression: the writer thread asked for a small young generation and got the main thread's.
test("enableWorkerHeapLimits: a worker's resourceLimits override --max-semi-space-size", () => {
  const path = JSON.stringify(`${import.meta.dirname}/runtime-flags.ts`);
  const code = `require(${path}).enableWorkerHeapLimits();
    const print = "console.log(String(require('v8').getHeapStatistics().heap_size_limit))";
    new worker_threads.Worker(print, {
      eval: true, resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 } });`;
  const limitWith = (...flags: string[]): number =>
    Number(spawnSync(process.execPath, [...flags, "-e", code]).stdout);
  assert.equal(limitWith("--max-semi-space-size=8", "--min-semi-space-size=4") / limitWith(), 1);
});
