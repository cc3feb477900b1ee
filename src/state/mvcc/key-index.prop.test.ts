/** The index alone, with enough keys for a tree of several levels, against plain arrays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter, Prng } from "#base";
import { IndexDecoder, IndexEncoder } from "./index-codec.ts";
import { KeyIndex } from "./key-index.ts";

const RUNS = Number(process.env["FUZZ_RUNS"] ?? 2_000) / 250;

interface Fact {
  readonly main: number;
  readonly isTombstone: boolean;
}

class Model {
  readonly keys = new Map<string, Fact[]>();

  add(key: string, fact: Fact): void {
    const facts = this.keys.get(key);
    if (facts === undefined) this.keys.set(key, [fact]);
    else facts.push(fact);
  }

  liveAt(key: string, revision: number): Fact | undefined {
    const fact = this.keys.get(key)?.findLast(({ main }) => main <= revision);
    return fact?.isTombstone === true ? undefined : fact;
  }

  range(lo: string, hi: string | undefined, revision: number): string[] {
    return [...this.keys.keys()]
      .filter((key) => key >= lo && (hi === undefined || key < hi))
      .filter((key) => this.liveAt(key, revision) !== undefined)
      .sort();
  }

  nextChange(lo: string, hi: string, revision: number): number | undefined {
    const changes = [...this.keys]
      .filter(([key]) => key >= lo && key < hi)
      .flatMap(([, facts]) => facts.find(({ main }) => main >= revision)?.main ?? []);
    return changes.length === 0 ? undefined : Math.min(...changes);
  }

  /** The revisions that a compaction drops (CP-03). */
  compact(revision: number): string[] {
    const dropped: string[] = [];
    for (const [key, facts] of this.keys) {
      const first = facts.findIndex(({ main }) => main === revision);
      const newest = first >= 0 ? first : facts.findLastIndex(({ main }) => main < revision);
      if (newest === -1) continue;
      const fact = facts[newest] as Fact;
      const isGone = fact.isTombstone && fact.main < revision;
      for (const { main } of facts.splice(0, isGone ? newest + 1 : newest)) {
        dropped.push(`${main}`);
      }
      if (facts.length === 0) this.keys.delete(key);
    }
    return dropped.sort();
  }
}

/** Shared key prefixes, some of which overlap. */
const PREFIXES = [
  "",
  "p",
  "/registry/pods/ns-1/",
  "/registry/pods/ns-10/",
  "\0\0\0",
  "\xff".repeat(6),
  // With a number appended, some of these keys exceed the inline limit of key-slots.ts.
  "l".repeat(997),
];

function randomKey(prng: Prng, span: number): string {
  const zeros = prng.chance(0.1) ? "\0".repeat(1 + prng.below(5)) : "";
  return `${prng.pick(PREFIXES)}${prng.below(span)}${zeros}`;
}

for (let seed = 1; seed <= RUNS; seed += 1) {
  test(`KeyIndex: lookups, walks and counts match a model at every revision, seed ${seed} (KV-03 KV-07 CP-03)`, () => {
    const prng = new Prng(seed);
    const index = new KeyIndex();
    const model = new Model();
    const span = 50 + prng.below(2000);
    let revision = 1;
    let compacted = 0;
    for (let round = 0; round < 12; round += 1) {
      const deletes = prng.pick([0.05, 0.3, 0.8]);
      for (let step = prng.below(3000); step > 0; step -= 1) {
        const key = randomKey(prng, span);
        revision += 1;
        if (!prng.chance(deletes)) {
          index.put(key, revision, 0, 0n);
          model.add(key, { main: revision, isTombstone: false });
        } else if (index.tombstone(key, revision, 0)) {
          model.add(key, { main: revision, isTombstone: true });
        }
      }
      index.verify();
      check(prng, index, model, { compacted, revision, span });
      if (prng.chance(0.6)) {
        compacted += prng.below(revision - compacted + 1);
        const dropped = compact(index, compacted, 1 + prng.below(500));
        assert.deepEqual(dropped.sort(), model.compact(compacted));
        index.verify();
        assert.equal(index.keys, model.keys.size);
        check(prng, index, model, { compacted, revision, span });
      }
    }
    const copy = copyOf(index);
    copy.verify();
    const wanted = model.range("", undefined, revision);
    const found: string[] = [];
    copy.walk("", undefined, revision, (slot) => found.push(copy.slots.key(slot)) > 0);
    assert.deepEqual(found, wanted);
    for (const key of wanted) assert.ok(copy.locate(key, revision));
  });
}

/** Round-trips the index through the checkpoint codec. */
function copyOf(index: KeyIndex): KeyIndex {
  const copy = new KeyIndex();
  const writer = new ByteWriter();
  new IndexEncoder(index).write(writer, Number.POSITIVE_INFINITY);
  const decoder = new IndexDecoder(copy);
  decoder.read(writer.view());
  decoder.finish();
  return copy;
}

function compact(index: KeyIndex, revision: number, keysMax: number): string[] {
  let after: string | undefined;
  do after = index.compact(after, revision, keysMax);
  while (after !== undefined);
  while (index.dropped.sort(keysMax) === 0);
  const dropped: string[] = [];
  while (!index.dropped.isEmpty) index.dropped.release(7, (main) => dropped.push(`${main}`));
  return dropped;
}

function check(
  prng: Prng,
  index: KeyIndex,
  model: Model,
  bounds: { compacted: number; revision: number; span: number },
): void {
  for (let query = 0; query < 6; query += 1) {
    const at = bounds.compacted + prng.below(bounds.revision - bounds.compacted + 1);
    const lo = prng.chance(0.2) ? "" : randomKey(prng, bounds.span);
    const hi = prng.chance(0.2) ? undefined : randomKey(prng, bounds.span);
    const wanted = model.range(lo, hi, at);
    const found: string[] = [];
    index.walk(lo, hi, at, (slot) => found.push(index.slots.key(slot)) > 0);
    assert.deepEqual(found, wanted);
    const back: string[] = [];
    index.walkBack(lo, hi, at, (slot) => back.push(index.slots.key(slot)) > 0);
    assert.deepEqual(back, wanted.toReversed());
    assert.equal(index.count(lo, hi, at), wanted.length);
    const end = hi ?? "\xff".repeat(9);
    const keysMax = prng.pick([5, 100_000]);
    const next = index.nextChange(lo, end, at, keysMax);
    const isCut = [...model.keys.keys()].filter((key) => key >= lo && key < end).length > keysMax;
    assert.equal(next, isCut ? at : model.nextChange(lo, end, at));
    for (let step = 0; step < 20; step += 1) {
      const key = randomKey(prng, bounds.span);
      const fact = model.liveAt(key, at);
      assert.equal(index.locate(key, at), fact !== undefined);
      if (fact !== undefined) assert.equal(index.main, fact.main);
    }
  }
}

test("KeyIndex: keys can be inserted and found in the range of a removed leaf", () => {
  const index = new KeyIndex();
  let revision = 1;
  // Insert in order, so that the keys of each prefix fill one leaf.
  const families = ["a/", "b/x", "b/y", "c/", "d/"];
  const keyOf = (family: string, at: number): string => `${family}${String(at).padStart(3, "0")}`;
  for (const family of families) {
    for (let at = 0; at < 64; at += 1) index.put(keyOf(family, at), (revision += 1), 0, 0n);
  }
  for (let at = 0; at < 64; at += 1) index.tombstone(keyOf("b/y", at), (revision += 1), 0);
  compact(index, (revision += 1), 1000);
  index.verify();
  for (const key of ["b/y1", "b0", "bz", "b/x0000"]) index.put(key, (revision += 1), 0, 0n);
  index.verify();
  const found: string[] = [];
  index.walk("b", "c", revision, (slot) => found.push(index.slots.key(slot)) > 0);
  const rest = Array.from({ length: 64 }, (_, at) => keyOf("b/x", at));
  assert.deepEqual(found, [...rest, "b/x0000", "b/y1", "b0", "bz"].sort());
});

test("KeyIndex: a count just before a large, half-applied revision is correct and visits few keys", () => {
  const index = new KeyIndex();
  const keyOf = (at: number) => `k${100_000 + ((at * 7_919) % 50_000)}`;
  for (let at = 0; at < 50_000; at += 1) index.put(keyOf(at), 2, at, 0n);
  for (let at = 0; at < 20_000; at += 1) index.tombstone(keyOf(at), 3, at);
  // These inserts split a few nodes.
  for (let at = 0; at < 200; at += 1) index.put(`k120000/${at}`, 3, 20_000 + at, 0n);
  let visits = 0;
  const main = index.slots.main.bind(index.slots);
  index.slots.main = (slot) => ((visits += 1), main(slot));
  assert.equal(index.count("k100010", "k149000", 2), 48_990);
  assert.ok(visits < 1_000, `${visits} keys were visited`);
  assert.equal(index.count("", undefined, 3), 30_200);
});

test("KeyIndex: keys with kept tombstones are written again, also during the pass → only the others count as kept", () => {
  const index = new KeyIndex();
  const keys = ["a", "bb", "cccc", "dddddddd"];
  for (const [sub, key] of keys.entries()) index.put(key, 2, sub, 0n);
  for (const [sub, key] of keys.entries()) index.tombstone(key, 3, sub);
  const after = index.compact(undefined, 3, 2);
  index.put("bb", 4, 0, 0n);
  index.put("cccc", 5, 0, 0n);
  assert.equal(index.compact(after, 3, 100), undefined);
  assert.equal(index.kept.keyBytes, 1 + 8);
  index.put("a", 6, 0, 0n);
  index.put("dddddddd", 7, 0, 0n);
  assert.deepEqual(index.kept, { indexBytes: 0, keyBytes: 0 });
});
