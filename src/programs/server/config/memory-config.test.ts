import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryOf } from "./memory-config.ts";

const MIB = 2 ** 20;

function resolve(text: string, containerMiB?: number) {
  const warnings: string[] = [];
  const flags = { "memory-limit": text, "max-request-bytes": MIB };
  const budgets = memoryOf(flags, warnings, () => containerMiB && containerMiB * MIB);
  return [budgets && budgets.limit / MIB, warnings.length];
}

test("--memory-limit: auto, off or a size → the lower of it and the container's limit", () => {
  assert.deepEqual(resolve("auto"), [undefined, 0]);
  assert.deepEqual(resolve("auto", 512), [512, 0]);
  assert.deepEqual(resolve("auto", 128), [128, 1]);
  assert.deepEqual(resolve("off", 512), [undefined, 0]);
  assert.deepEqual(resolve("1Gi"), [1_024, 0]);
  assert.deepEqual(resolve("256MiB", 512), [256, 0]);
  assert.deepEqual(resolve("1GiB", 512), [512, 1]);
});

test("--memory-limit: not a size, or too small → an error that says what is allowed", () => {
  assert.throws(() => resolve("lots"), /"lots" is not auto, off or a size such as 512MiB/);
  assert.throws(() => resolve("512"), /must be at least 256MiB, not 512/);
});
