import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { keyAfter, scanAll, scanInSlices, SLICE_ROWS } from "./scan.ts";

/** Every second key is the lowest one above the key before it, where a slice may begin. */
function filled(table: "key" | "lease", count: number) {
  const backend = new MemoryBackend();
  const keys = [Buffer.from("0")];
  while (keys.length < count) {
    const key = Buffer.from(`${10_000 + keys.length}`);
    keys.push(key, Buffer.concat([key, Buffer.of(0)]));
  }
  for (const key of keys) backend.put(table, key, Buffer.alloc(10));
  return { backend, keys };
}

test("scanAll: a table of several slices → each row once, in order and within the bounds", () => {
  const { backend, keys } = filled("lease", 2 * SLICE_ROWS + 1);
  const keysOf = (lo?: Buffer, hi?: Buffer) =>
    [...scanAll(backend, "lease", lo, hi)].map(({ key }) => key);
  assert.deepEqual(keysOf(), keys);
  assert.deepEqual(keysOf(keys[3], keys[SLICE_ROWS + 9]), keys.slice(3, SLICE_ROWS + 9));
});

test("scanInSlices: prefetches before each slice, and pauses after it", async () => {
  const { backend, keys } = filled("key", SLICE_ROWS + 1);
  const steps: unknown[] = [];
  const prefetcher = { prefetchScan: (lo: Buffer) => void steps.push(lo) };
  const pause = () => Promise.resolve(void steps.push("pause"));
  for await (const rows of scanInSlices(backend, "key", { pause, prefetcher })) {
    steps.push(rows.length);
  }
  const [second, end] = keys.slice(-2).map(keyAfter);
  assert.deepEqual(steps, [Buffer.alloc(0), SLICE_ROWS, "pause", second, 1, "pause", end]);
});

test("scanInSlices: begins at lo, and keeps each slice within sliceBytes", async () => {
  const { backend, keys } = filled("lease", 5);
  const options = { pause: () => Promise.resolve(), lo: keys[2] as Buffer, sliceBytes: 20 };
  const slices = await Array.fromAsync(scanInSlices(backend, "lease", options));
  assert.deepEqual(
    slices.map((rows) => rows.map(({ key }) => key)),
    [keys.slice(2, 4), keys.slice(4)],
  );
});
