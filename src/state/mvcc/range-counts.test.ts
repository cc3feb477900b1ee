import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { KeyIndex } from "./key-index.ts";
import { RangeCounts } from "./range-counts.ts";

const KEYS = 30_000;
const keyOf = (at: number) => `k${String(at).padStart(6, "0")}`;

/** Even keys exist at revision 2. Every leaf of the index changes afterwards. */
function setUp() {
  const index = new KeyIndex();
  const prng = new Prng(1);
  let revision = 2;
  for (let at = 0; at < KEYS; at += 2) index.put(keyOf(at), revision, at, 0n);
  const change = (count: number) => {
    revision += 1;
    for (let sub = 0; sub < count; sub += 1) {
      const key = keyOf(prng.below(KEYS));
      if (prng.below(2) === 0) index.put(key, revision, sub, 0n);
      else index.tombstone(key, revision, sub);
    }
  };
  change(KEYS / 2);
  const state = { yields: 0, parts: 0 };
  const countPart = index.countPart.bind(index);
  index.countPart = (...args) => {
    state.parts += 1;
    return countPart(...args);
  };
  const counts = new RangeCounts(index, async () => {
    state.yields += 1;
    change(200);
  });
  return { counts, state };
}

test("RangeCounts: a long count at an old revision yields, and is right despite writes meanwhile", async () => {
  const { counts, state } = setUp();
  await counts.prepare("", undefined, 2);
  assert.ok(state.yields > 3);
  state.parts = 0;
  assert.equal(counts.count("", undefined, 2), KEYS / 2);
  assert.equal(state.parts, 0);
});

test("RangeCounts: each page of a list counts only the keys since the previous page", async () => {
  const { counts, state } = setUp();
  await counts.prepare("k", "l", 2);
  for (let at = 1_000; at < KEYS; at += 1_000) {
    state.parts = 0;
    assert.equal(counts.prepare(keyOf(at), "l", 2), undefined);
    assert.equal(counts.count(keyOf(at), "l", 2), (KEYS - at) / 2);
    assert.equal(state.parts, 1);
  }
});

test("RangeCounts: ranges in any order, with and without `prepare`, get their own counts", async () => {
  const { counts } = setUp();
  const prng = new Prng(2);
  for (let run = 0; run < 200; run += 1) {
    const hi = KEYS - 2_000 * prng.below(3);
    const lo = 2 * prng.below(hi / 2);
    if (run % 20 === 0) await counts.prepare(keyOf(lo), keyOf(hi), 2);
    assert.equal(counts.count(keyOf(lo), keyOf(hi), 2), (hi - lo) / 2);
    assert.equal(counts.count(keyOf(lo), keyOf(hi), 1), 0);
  }
});
