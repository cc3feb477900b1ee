import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteReader } from "#base";
import { decodeRaftRequest, marshalRaftRequest } from "./internal-raft.ts";
import { CODECS, type RaftOperation } from "./operations.ts";
import { RECORD_NAMES } from "./records.ts";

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

test("CODECS: no two kinds of entry share a field number", () => {
  const rangePutDeleteTxnHeaderDigest = [3, 4, 5, 6, 100, 2003];
  const fields = Object.values(CODECS).flatMap((codec) => codec.fields);
  fields.push(...rangePutDeleteTxnHeaderDigest);
  assert.equal(new Set(fields).size, fields.length);
});

test("decodeRaftRequest: every field of every codec round-trips", () => {
  for (const [kind, codec] of Object.entries(CODECS)) {
    for (const field of codec.fields) {
      const operation = codec.read(new ByteReader(Buffer.alloc(0)), field, undefined);
      assert.equal(operation.kind, kind);
      assert.deepEqual(roundTrip(operation), operation);
    }
  }
});

test("marshalRaftRequest: the replicated records keep their field numbers and order", () => {
  const attributes = { name: "", clientUrls: [] };
  const records = { tokenId: "d", priorities: "c", features: "b", fleet: "a" };
  const operation = { kind: "memberAttributesSet", memberId: 0n, attributes, ...records } as const;
  const hex = marshalRaftRequest({ header, operation }).toString("hex");
  assert.ok(hex.endsWith("aa51121200aa060161b2060162ba060163f2060164"), hex);
  assert.deepEqual(roundTrip(operation), operation);
});

test("marshalRaftRequest: no replicated record shares its field with another part of the entry", () => {
  const attributes = { name: "", clientUrls: [] };
  for (const name of [...RECORD_NAMES, "waived"]) {
    const operation = {
      kind: "memberAttributesSet",
      memberId: 0n,
      attributes,
      [name]: "a",
    } as const;
    assert.deepEqual(roundTrip(operation), operation);
  }
});
