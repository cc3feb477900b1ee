import assert from "node:assert/strict";
import { test } from "node:test";
import { getHeapStatistics } from "node:v8";
import { Prng } from "#base";
import { KeySlots } from "./key-slots.ts";

const ALL_BYTES = String.fromCharCode(...Array.from({ length: 256 }, (_, at) => at));
const KEYS = ["", "k", "key", "\xff\0\xff", ALL_BYTES, "x".repeat(1_000), "y".repeat(1_001)];

test("KeySlots: keys of any length and bytes round-trip and compare correctly", () => {
  const slots = new KeySlots();
  const all = KEYS.map((key) => slots.allocate(key));
  all.forEach((slot, at) => {
    assert.equal(slots.key(slot), KEYS[at]);
    for (const other of KEYS) {
      const key = KEYS[at] as string;
      const order = key === other ? 0 : key < other ? -1 : 1;
      assert.equal(Math.sign(slots.compare(slot, other, 0)), order);
    }
  });
});

test("KeySlots: maximum field values do not overwrite adjacent slots", () => {
  const slots = new KeySlots();
  const all = KEYS.map((key) => slots.allocate(key));
  const most = Number.MAX_SAFE_INTEGER;
  for (const slot of all) {
    slots.set(slot, most, 0xffff_ffff, most, most);
    slots.setOlder(slot, 0xffff_ffff);
    slots.setLease(slot, -1n);
  }
  all.forEach((slot, at) => {
    assert.equal(slots.key(slot), KEYS[at]);
    assert.deepEqual(
      [slots.main(slot), slots.create(slot), slots.version(slot)],
      [most, most, most],
    );
    assert.deepEqual([slots.sub(slot), slots.older(slot)], [0xffff_ffff, 0xffff_ffff]);
  });
});

test("KeySlots: stores any 64-bit lease ID, including the minimum", () => {
  const slots = new KeySlots();
  const slot = slots.allocate("key");
  for (const lease of [1n, -1n, 1n << 32n, -(1n << 63n), (1n << 63n) - 1n, 0n]) {
    slots.setLease(slot, lease);
    assert.equal(slots.lease(slot), lease);
  }
});

test("KeySlots: a released slot is cleared and reused for a key of the same size", () => {
  const slots = new KeySlots();
  for (const [first, second] of [
    ["key one", "key two"],
    ["z".repeat(5_000), "z".repeat(6_000)],
  ] as const) {
    const slot = slots.allocate(first);
    slots.set(slot, 9, 8, 7, 6);
    slots.setOlder(slot, 5);
    slots.setLease(slot, 4n);
    slots.release(slot);
    assert.equal(slots.allocate(second), slot);
    assert.equal(slots.key(slot), second);
    assert.deepEqual(
      [slots.main(slot), slots.create(slot), slots.version(slot), slots.sub(slot)],
      [0, 0, 0, 0],
    );
    assert.deepEqual([slots.older(slot), slots.lease(slot)], [0, 0n]);
  }
});

test("KeySlots: 30 000 keys are all readable after allocation", () => {
  const slots = new KeySlots();
  const all = Array.from({ length: 30_000 }, (_, at) => slots.allocate(`key ${at}`));
  all.forEach((slot, at) => assert.equal(slots.key(slot), `key ${at}`));
});

test("KeySlots: a key's revision is preserved when a lease, an older revision or a sub-revision is added to it", () => {
  const slots = new KeySlots();
  const main = 2 ** 40 + 3;
  const all = (slot: number) => [
    slots.main(slot),
    slots.create(slot),
    slots.version(slot),
    slots.sub(slot),
    slots.older(slot),
    slots.lease(slot),
  ];
  const changes: ((slot: number) => void)[] = [
    (slot) => slots.setLease(slot, 7n),
    (slot) => slots.setOlder(slot, 7),
    (slot) => slots.set(slot, main, 7, main, 1),
  ];
  changes.forEach((change, at) => {
    const slot = slots.allocate("key");
    assert.deepEqual(all(slot), [0, 0, 0, 0, 0, 0n]);
    slots.set(slot, main, 0, main, 1);
    slots.setLease(slot, 0n);
    slots.setOlder(slot, 0);
    assert.deepEqual(all(slot), [main, main, 1, 0, 0, 0n]);
    change(slot);
    const [lease, older, sub] = [0, 1, 2].map((number) => (number === at ? 7 : 0));
    assert.deepEqual(all(slot), [main, main, 1, sub, older, BigInt(lease as number)]);
    assert.equal(slots.key(slot), "key");
  });
});

test("KeySlots: long keys stay intact under random allocation and release", () => {
  const prng = new Prng(1);
  const slots = new KeySlots();
  const keys = new Map<number, string>();
  for (let round = 0; round < 600; round += 1) {
    const length = 1_001 + prng.below(prng.pick([50, 5_000, 70_000, round % 50 ? 1 : 2_000_000]));
    const key = `${round}\xff`.padEnd(length, String(round));
    keys.set(slots.allocate(key), key);
    if (prng.chance(0.5)) continue;
    const slot = prng.pick([...keys.keys()]);
    assert.ok(slots.key(slot) === keys.get(slot), `round ${round}`);
    slots.release(slot);
    keys.delete(slot);
  }
  for (const [slot, key] of keys) assert.equal(slots.compare(slot, key, 0), 0);
});

test("KeySlots: 160 MB of long keys stay off the V8 heap", () => {
  const slots = new KeySlots();
  const source = Buffer.alloc(4_000, "k");
  const before = getHeapStatistics().used_heap_size;
  const all = Array.from({ length: 40_000 }, () => slots.allocateFrom(source, 0, source.length));
  const grownBytes = getHeapStatistics().used_heap_size - before;
  assert.ok(grownBytes < 80e6, `the heap grew by ${grownBytes} bytes`);
  assert.equal(slots.key(all[0] as number), source.toString());
});
