import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { encodeLog } from "#wal";
import { type Entry, EntryType } from "#wire";
import { temporary } from "../../../../test/support/fixtures/disaster.ts";
import { describeEntry, readEntries } from "./wal-entries.ts";

function entry(index: number, term: number, bytes = 0): Entry {
  return { type: EntryType.NORMAL, index, term, data: Buffer.alloc(bytes, 0xff) };
}

test("WAL entries: a later leader replaced some → only those that count, in order", async (t) => {
  const directory = temporary(t);
  // Large enough that the replacements are not read together with what they replace.
  const replaced = Array.from({ length: 12 }, (_, at) => entry(at + 2, 3, 1_000_000));
  const { name, bytes } = encodeLog({
    metadata: { nodeId: 1n, clusterId: 2n },
    snapshot: { index: 0, term: 0 },
    entries: [entry(1, 1), ...replaced, entry(2, 2), entry(3, 4)],
    hardState: { term: 4, vote: 0n, commit: 2 },
  });
  writeFileSync(`${directory}/${name}`, bytes);
  const seen: string[] = [];
  await readEntries(directory, ({ index, term }, isCommitted) => {
    seen.push(`${index} ${term} ${isCommitted}`);
  });
  assert.deepEqual(seen, ["1 1 true", "2 2 true", "3 4 false"]);
});

test("WAL entries: one that cannot be decoded → none of its bytes", () => {
  assert.deepEqual(describeEntry(entry(1, 1, 20)), { operation: "unknown" });
});
