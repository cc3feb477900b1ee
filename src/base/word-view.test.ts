import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "./prng.ts";
import { WordViews } from "./word-view.ts";

test("word views: buffers in any order, some of one memory → each gets a view of its own memory", () => {
  const shared = new Uint8Array(16);
  const buffers = [shared, shared.subarray(4), new Uint8Array(8), new Uint8Array(8)];
  const views = new WordViews();
  const prng = new Prng(1);
  for (let count = 0; count < 200; count += 1) {
    const bytes = buffers[prng.below(buffers.length)] as Uint8Array;
    assert.equal(views.of(bytes).buffer, bytes.buffer);
  }
});

test("word views: two buffers that take turns → no view is made again", () => {
  const buffers = [new Uint8Array(8), new Uint8Array(8)];
  const views = new WordViews();
  const first = buffers.map((bytes) => views.of(bytes));
  for (const [at, bytes] of buffers.entries()) assert.equal(views.of(bytes), first[at]);
});
