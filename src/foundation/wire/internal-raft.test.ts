import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRaftRequest, marshalRaftRequest } from "./internal-raft.ts";
import { CODECS, type RaftOperation } from "./operations.ts";

const header = { memberPrefix: 1, sequence: 2, username: "", authRevision: 0 };

function roundTrip(operation: RaftOperation): RaftOperation {
  return decodeRaftRequest(marshalRaftRequest({ header, operation })).operation;
}

test("decodeRaftRequest: clusterVersionSet round-trips with and without the cluster's incarnation ID", () => {
  const plain = { kind: "clusterVersionSet", version: "3.7.0" } as const;
  assert.deepEqual(roundTrip(plain), plain);
  const withOne = { ...plain, incarnation: "00112233445566aa" };
  assert.deepEqual(roundTrip(withOne), withOne);
});

test("CODECS: each field number has one codec, and follows the header on the wire", () => {
  const fields = Object.values(CODECS).flatMap((codec) => codec.fields);
  const builtIn = [1300, 1301, 1302, 2004, 2005];
  assert.equal(new Set([...fields, ...builtIn]).size, fields.length + builtIn.length);
  assert.ok(fields.every((field) => field > 100));
});

test("decodeRaftRequest: every field of every codec round-trips", () => {
  for (const [kind, codec] of Object.entries(CODECS)) {
    for (const field of codec.fields) {
      const operation = codec.decode(field, Buffer.alloc(0));
      assert.deepEqual([operation.kind, codec.encode(operation)[0]], [kind, field]);
      assert.deepEqual(roundTrip(operation), operation);
    }
  }
});
