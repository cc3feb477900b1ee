import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { MemoryBackend } from "#fakes/memory-backend";
import { keyValueCreateRevision } from "#wire";
import { openStore } from "./restore.ts";
import type { RangeQuery, Store, WriteTransaction } from "./types.ts";

const VALUE = Buffer.from("v");
const open = () => openStore(new MemoryBackend(), { yieldToLoop: () => Promise.resolve() });
const OLDEST = { isDescending: false, maxCreateRevision: Number.POSITIVE_INFINITY };

function queryOf(key: string, rangeEnd: string, revision: number): RangeQuery {
  return { key, rangeEnd, revision, limit: 0, countOnly: false, keysOnly: true };
}

function putAll(store: Store, count: number, keyOf: (at: number) => string): void {
  const tx = store.begin();
  for (let at = 0; at < count; at += 1) tx.put(keyOf(at), VALUE, 0n);
  tx.end();
}

test("firstCreated: random writes and compactions, inside and outside transactions → as a sort of the range (KV-04)", async () => {
  const store = await open();
  const prng = new Prng(1);
  const randomKey = (): string => `${prng.pick(["a", "b"])}${prng.below(300)}`;
  let answered = 0;
  const check = (view: Store | WriteTransaction, revision: number): void => {
    const [key, rangeEnd] = prng.pick([
      ["a", "b"],
      ["a2", "\0"],
    ]);
    const query = queryOf(key, rangeEnd, revision);
    const isDescending = prng.chance(0.5);
    const maxCreateRevision = revision - prng.below(prng.pick([3, 300, revision]));
    const first = view.firstCreated(query, { isDescending, maxCreateRevision });
    if (first === undefined) return;
    const sorted = view
      .locate(query)
      .map((ref) => ({ key: ref.key, create: keyValueCreateRevision(ref.read()) }))
      .filter(({ create }) => create <= maxCreateRevision)
      .sort((a, b) => (isDescending ? b.create - a.create : a.create - b.create));
    assert.deepEqual([first.key, first.more], [sorted[0]?.key, sorted.length > 1]);
    answered += 1;
  };
  for (let step = 0; step < 1_500; step += 1) {
    const tx = store.begin();
    for (let left = prng.below(6); left > 0; left -= 1) {
      if (prng.chance(0.6)) tx.put(randomKey(), VALUE, 0n);
      else if (prng.chance(0.99)) tx.deleteRange(randomKey(), "");
      else tx.deleteRange(randomKey(), "\0", 150);
      if (prng.chance(0.3)) check(tx, tx.revision);
      if (prng.chance(0.1)) check(store, store.currentRevision);
    }
    tx.end();
    if (prng.chance(0.02)) store.compact(store.currentRevision);
    store.compactStep(50);
    if (prng.chance(0.5)) check(store, store.currentRevision);
  }
  assert.ok(answered > 500, `${answered} answers`);
});

test("firstCreated: the ranges exceed the cache → the least recently used is dropped, and one that is too large is left to a scan", async () => {
  const store = await open();
  const longKey = (prefix: string) => (at: number) => `${prefix}/${at}`.padEnd(30_000, "k");
  for (const prefix of "abc") putAll(store, 100, longKey(prefix));
  putAll(store, 20_001, (at) => `d/${at}`);
  const visited = (key: string, rangeEnd = `${key}0`) =>
    store.firstCreated(queryOf(key, rangeEnd, store.currentRevision), OLDEST)?.visited;
  assert.deepEqual(
    ["a", "b", "a", "c", "a", "b"].map((prefix) => visited(prefix)),
    [102, 102, 2, 102, 2, 102],
  );
  assert.deepEqual([visited("a", "d"), visited("d")], [undefined, undefined]);
});
