import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryType, marshalRaftRequest, type RaftOperation } from "#wire";
import { decodeEntry } from "./decode-entry.ts";

const header = { memberPrefix: 1, sequence: 2, username: "", authRevision: 0 };
const entryOf = (data: Buffer) => ({ type: EntryType.NORMAL, term: 1, index: 7, data });
const decoded = (operation: RaftOperation) =>
  decodeEntry(entryOf(marshalRaftRequest({ header, operation }))).operation;

test("decodeEntry: throws for an unknown operation or malformed bytes", () => {
  assert.throws(
    () => decoded({ kind: "unknown", tag: 1_400 }),
    /entry 7: unknown operation \(field 1400\).*upgrade/,
  );
  assert.throws(() => decodeEntry(entryOf(Buffer.of(0xff, 0xff))), /cannot apply log entry 7/);
});

test("decodeEntry: accepts known operations and etcd's no-op test operation", () => {
  for (const operation of [
    { kind: "leaseRevoke", leaseRevoke: { id: 5n } },
    { kind: "unknown", tag: 9_900 },
  ] as const) {
    assert.deepEqual(decoded(operation), operation);
  }
});
