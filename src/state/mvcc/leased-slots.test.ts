import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Prng, SlicedTask, WorkBudget } from "#base";
import { KeyIndex } from "./key-index.ts";
import { sortedSlotsOf } from "./leased-slots.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

test("sortedSlotsOf: returns each lease's keys in order after random attaches, moves and deletes", () => {
  const prng = new Prng(3);
  const index = new KeyIndex();
  const model = new Map<string, bigint>();
  const leases = [0n, 1n, -7n, 2n ** 63n - 1n];
  for (let main = 2; main < 6_000; main += 1) {
    const number = prng.below(2_000);
    const key = `${number % 50 === 0 ? "x".repeat(1_200) : "\xff"}${number}`;
    const lease = leases[prng.below(leases.length)] as bigint;
    if (prng.chance(0.2)) {
      assert.equal(index.tombstone(key, main, 0), model.delete(key));
    } else {
      index.put(key, main, 0, lease);
      model.set(key, lease);
    }
    if (main % 500 !== 0) continue;
    for (const id of leases.slice(1)) {
      const started = SlicedTask.start(sortedSlotsOf(index.slots, id, new WorkBudget(3)));
      assert.ok(started instanceof SlicedTask);
      const keys = Array.from(SlicedTask.finish(started), (slot) => index.slots.key(slot));
      assert.deepEqual(keys, [...model.keys()].filter((name) => model.get(name) === id).sort());
    }
  }
});

// Regression: at 400 heap bytes per key, a million keys crashed a member with a 512 MiB heap.
test("KeyIndex: 200 000 leased keys use almost no V8 heap", () => {
  const count = 200_000;
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  const index = new KeyIndex();
  for (let at = 0; at < count; at += 1) index.put(`key ${1e6 + at}`, at + 2, 0, 7n);
  collectGarbage();
  const bytesPerKey = (process.memoryUsage().heapUsed - before) / count;
  assert.ok(bytesPerKey < 16, `${bytesPerKey} bytes for each key`);
  assert.equal([...index.slots.leases.slotsOf(7n)].length, count);
});
