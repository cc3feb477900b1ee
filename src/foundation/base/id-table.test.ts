import assert from "node:assert/strict";
import { test } from "node:test";
import { IdTable, Prng } from "./index.ts";

test("IdTable: agrees with a Map on random operations, and lists values by ascending ID", () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const prng = new Prng(seed);
    const table = new IdTable<string>();
    const model = new Map<number, string>();
    // IDs like those of streams and requests: odd, close together, some far beyond 2^32.
    const base = seed % 2 === 0 ? 1 : 2 ** 47 + 1;
    for (let step = 0; step < 3_000; step += 1) {
      const id = base + 2 * prng.below(seed * 20);
      const what = prng.below(10);
      if (what < 5) {
        table.set(id, `${id}-${step}`);
        model.set(id, `${id}-${step}`);
      } else if (what < 9) {
        assert.equal(table.delete(id), model.delete(id));
      } else {
        assert.equal(table.get(id), model.get(id));
      }
      assert.equal(table.size, model.size);
    }
    const ids = [...model.keys()].sort((a, b) => a - b);
    assert.deepEqual(
      table.select(),
      ids.map((id) => model.get(id)),
    );
    table.clear();
    assert.equal(table.size, 0);
    assert.equal(table.get(base), undefined);
  }
});

test("IdTable: select returns the matching values, unaffected by later changes", () => {
  const table = new IdTable<{ id: number }>();
  for (let id = 1; id <= 100; id += 1) table.set(id, { id });
  const seen: number[] = [];
  for (const { id } of table.select((value) => value.id > 95)) {
    seen.push(id);
    table.clear();
  }
  assert.deepEqual(seen, [96, 97, 98, 99, 100]);
});
