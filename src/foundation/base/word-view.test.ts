import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "./prng.ts";
import { WordViews } from "./word-view.ts";

test("WordViews: returns a view of each buffer's own memory, in any order of calls", () => {
  const shared = new Uint8Array(16);
  const buffers = [shared, shared.subarray(4), new Uint8Array(8), new Uint8Array(8)];
  const views = new WordViews();
  const prng = new Prng(1);
  for (let count = 0; count < 200; count += 1) {
    const bytes = buffers[prng.below(buffers.length)] as Uint8Array;
    assert.equal(views.of(bytes).buffer, bytes.buffer);
  }
});

test("WordViews: reuses the views of two alternating buffers", () => {
  const buffers = [new Uint8Array(8), new Uint8Array(8)];
  const views = new WordViews();
  const first = buffers.map((bytes) => views.of(bytes));
  for (const [at, bytes] of buffers.entries()) assert.equal(views.of(bytes), first[at]);
});
