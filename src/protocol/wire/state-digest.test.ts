import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRaftMessage, emptyRaftMessage, encodeRaftMessage } from "./raft.ts";
import { decodeRaftRequest, marshalRaftRequest } from "./internal-raft.ts";
import { emptyPutRequest } from "./kv.ts";
import { marshal } from "./marshal.ts";
import { readEntryDigest, ENTRY_DIGEST_BYTES, withEntryDigest } from "./state-digest.ts";

const DIGEST = { index: 2 ** 40 + 3, a: -5, b: 2 ** 31 - 1 };
const HEADER = { memberPrefix: 7, sequence: 9, username: "", authRevision: 0 };

function put(value: Buffer): Buffer {
  const request = { ...emptyPutRequest(), key: "k", value };
  return marshalRaftRequest({ header: HEADER, operation: { kind: "put", put: request } });
}

test("withEntryDigest: readEntryDigest finds the digest, and decodeRaftRequest ignores it", () => {
  const data = put(Buffer.from("v"));
  const withDigest = withEntryDigest(data, DIGEST);
  assert.deepEqual(readEntryDigest(withDigest), DIGEST);
  assert.deepEqual(decodeRaftRequest(withDigest), decodeRaftRequest(data));
  assert.equal(readEntryDigest(data), undefined);
  for (let length = 0; length < withDigest.length; length += 1) {
    assert.equal(readEntryDigest(withDigest.subarray(0, length)), undefined);
  }
});

test("readEntryDigest: does not mistake the last bytes of a put's value for an appended state hash", () => {
  const entryDigest = withEntryDigest(Buffer.alloc(0), DIGEST);
  assert.equal(entryDigest.length, ENTRY_DIGEST_BYTES);
  const inside = Buffer.concat([
    Buffer.from([0x22, entryDigest.length + 2, 0x2a, entryDigest.length]),
    entryDigest,
  ]);
  assert.equal(readEntryDigest(inside), undefined);
});

test("encodeRaftMessage: a state digest round-trips, and stays absent if none was set", () => {
  const message = { ...emptyRaftMessage(), to: 1n, from: 2n, digest: DIGEST };
  const bytes = marshal(encodeRaftMessage, message);
  assert.deepEqual(decodeRaftMessage(bytes), message);
  const plain = marshal(encodeRaftMessage, emptyRaftMessage());
  assert.equal(decodeRaftMessage(plain).digest, undefined);
});

test("decodeRaftMessage: skips a digest field of the wrong size and reads on", () => {
  const field = Buffer.from([0x9a, 0x7d, 3, 1, 2, 3]);
  const rest = { ...emptyRaftMessage(), to: 1n, from: 2n, incarnation: "a" };
  const bytes = Buffer.concat([field, marshal(encodeRaftMessage, rest)]);
  assert.deepEqual(decodeRaftMessage(bytes), rest);
});
