import assert from "node:assert/strict";
import { test } from "node:test";
import { LineageRecorder } from "#lineage";
import { encodeRaftRequest, EntryType, marshal } from "#wire";
import { storedWritesOf } from "./stored-writes.ts";

function grantAt(index: number) {
  const header = { memberPrefix: 1, sequence: index, username: "", authRevision: 0 };
  const operation = { kind: "leaseGrant", leaseGrant: { id: BigInt(index), ttlSeconds: 5 } };
  const data = marshal(encodeRaftRequest, { header, operation });
  return { type: EntryType.NORMAL, index, term: 2, data };
}

test("storedWritesOf: writes in the WAL count before they are applied, and as committed up to the commit index", () => {
  const applied = LineageRecorder.open({ applied: { index: 0, term: 0 }, get: () => undefined });
  const { committed, logged } = storedWritesOf(applied, [1, 2, 3].map(grantAt), 2);
  assert.deepEqual(
    [committed, logged].map(({ spans }) => spans.at(-1).index),
    [2, 3],
  );
  assert.deepEqual(applied.current.spans, [], "the store's own lineage is unchanged");
});
