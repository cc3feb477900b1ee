import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { RUNTIME_FLAGS } from "./runtime-flags.ts";

// Set later, a flag that V8 does not know is a line on stderr and nothing else; at the start the
// runtime refuses it.
test("the runtime knows every flag", () => {
  const { status, stderr } = spawnSync(process.execPath, [...RUNTIME_FLAGS, "-e", "0"]);
  assert.equal(status, 0, String(stderr));
});

// The thread that writes asked for a small young heap, and got that of the one that serves.
test("a thread has the heap that it asks for, whatever the process was started with", () => {
  const path = JSON.stringify(`${import.meta.dirname}/runtime-flags.ts`);
  const code = `require(${path}).letThreadsLimitTheirHeaps();
    new worker_threads.Worker("console.log(require('v8').getHeapStatistics().heap_size_limit)", {
      eval: true, resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 } });`;
  const limitWith = (...flags: string[]): number =>
    Number(spawnSync(process.execPath, [...flags, "-e", code]).stdout);
  assert.equal(limitWith("--max-semi-space-size=8") / limitWith(), 1);
});
