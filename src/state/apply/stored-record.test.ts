import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import type { RecordName } from "#wire";
import { StoredRecord } from "./stored-record.ts";

/** The text that a restarted member reads after entries that carried `sent`. */
function storedAfter(name: RecordName, sent: readonly (string | undefined)[]): string | undefined {
  const backend = new MemoryBackend();
  const record = new StoredRecord(backend, name);
  for (const text of sent) record.apply(text);
  assert.equal(new StoredRecord(backend, name).text, record.text);
  return record.text;
}

test("StoredRecord: the last fleet or feature record wins, and an entry without one changes nothing", () => {
  for (const name of ["fleet", "features"] as const) {
    assert.equal(storedAfter(name, [undefined]), undefined);
    assert.equal(storedAfter(name, ["a", "b", undefined]), "b");
  }
});

test("StoredRecord: a priority record needs a higher revision than the stored one", () => {
  const second = '{"revision":2}';
  const stale = ['{"revision":2,"other":1}', '{"revision":1}', "{", '{"revision":"3"}'];
  assert.equal(storedAfter("priorities", ['{"revision":1}', second, ...stale]), second);
});

test("StoredRecord: keeps the 16 most recent cluster tokens, and ignores malformed ones", () => {
  const ids = Array.from({ length: 16 }, (_, at) => at.toString(16));
  const stored = storedAfter("tokenId", [...ids, "0", "ff", "a,b", ""]);
  assert.deepEqual(stored?.split(","), [...ids.slice(2), "0", "ff"]);
});
