import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { RUNTIME_FLAGS } from "./runtime-flags.ts";

// V8 only prints a warning for an unknown flag that is set at run time. On the command line, it is
// an error.
test("RUNTIME_FLAGS: V8 accepts every flag", () => {
  const { status, stderr } = spawnSync(process.execPath, [...RUNTIME_FLAGS, "-e", "0"]);
  assert.equal(status, 0, String(stderr));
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

const skip = !process.versions.node.startsWith("24.") && "only Node.js 24 has the flag";

test("RUNTIME_FLAGS: buffers that die young → freed before they reach 32 MB", { skip }, () => {
  const code = `for (const flag of ${JSON.stringify(RUNTIME_FLAGS)}) v8.setFlagsFromString(flag);
    v8.setFlagsFromString("--no-concurrent-array-buffer-sweeping");
    let peak = 0;
    for (let at = 0; at < 1000; at += 1) {
      Buffer.allocUnsafeSlow(100_000);
      peak = Math.max(peak, process.memoryUsage().arrayBuffers);
    }
    process.stdout.write(String(peak));`;
  const peak = Number(spawnSync(process.execPath, ["-e", code]).stdout);
  assert.ok(peak > 0 && peak < 32e6, `${peak} bytes`);
});
