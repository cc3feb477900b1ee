import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { openStore } from "#mvcc";
import { decodeKeyValue, emptyRangeRequest } from "#wire";
import { readStore } from "../../../test/support/fixtures/read-range.ts";
import { RangePages } from "./range-pages.ts";

const OLD = ["b", "d", "e"];
const RUN_KEYS = 17_000;
const ALL = { key: "a", rangeEnd: "z", revision: 2, limit: 0, countOnly: false, keysOnly: false };

const keyOf = (kv: Buffer): string => decodeKeyValue(kv).key;

test("range at an old revision: long runs of later keys → passed in several steps, by pages and by a cursor", async () => {
  const store = await openStore(new MemoryBackend(), { yieldToLoop: () => Promise.resolve() });
  const later = ["a", "c", "f"].flatMap((run) =>
    Array.from({ length: RUN_KEYS }, (_, at) => run + at),
  );
  for (const keys of [OLD, later]) {
    const tx = store.begin();
    for (const key of keys) tx.put(key, Buffer.alloc(0), 0n);
    tx.end();
  }
  const read = readStore(store, { ...emptyRangeRequest(), ...ALL });
  assert.deepEqual("kvs" in read && read.kvs.map(keyOf), OLD);

  for (const [isDescending, limit] of [
    [false, 0],
    [true, 0],
    [false, 2],
    [true, 3],
  ] as const) {
    const query = { ...ALL, isDescending, limit };
    const wanted = (isDescending ? OLD.toReversed() : OLD).slice(0, limit || undefined);
    const pauses = limit === 0 ? 6 : 4;

    const tx = store.begin();
    const paged = { keys: [] as string[], pauses: 0 };
    for (const pages = new RangePages(tx, query); !pages.isAtEnd;) {
      paged.keys.push(...pages.next().map(({ key }) => key));
      paged.pauses += Number(pages.isCut);
    }
    tx.end();
    assert.deepEqual(paged, { keys: wanted, pauses });

    const cursor = store.openRange(query);
    assert.ok(typeof cursor === "object");
    assert.equal(cursor.count(), OLD.length);
    const walked = { keys: [] as string[], pauses: 0 };
    while (!cursor.isAtEnd) {
      while (cursor.prepare() !== undefined) walked.pauses += 1;
      const kvs = cursor.next(100, 1_000);
      assert.ok(kvs !== "compacted" && (kvs.length > 0 || cursor.isAtEnd));
      walked.keys.push(...kvs.map(keyOf));
    }
    cursor.close();
    assert.deepEqual(walked, { keys: wanted, pauses });
  }
});
