import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter, MalformedError } from "#base";
import {
  decodeRaftRequest,
  emptyV2Request,
  marshalRaftRequest,
  type RaftRequest,
  withEntryDigest,
} from "./index.ts";

function request(method: string, path: string, value: string): Buffer {
  const writer = new ByteWriter();
  for (const [tag, text] of [
    [18, method],
    [26, path],
    [34, value],
  ] as const) {
    writer.byte(tag);
    writer.utf8(text);
  }
  return writer.take();
}

const PATH = "/0/members/8e9e05c52164694d/attributes";

test("decodeRaftRequest: etcd's v2 member attributes decode to a name and client URLs", () => {
  const value = '{"name":"one","clientURLs":["http://10.0.0.1:2379"]}';
  assert.deepEqual(decodeRaftRequest(request("PUT", PATH, value)).operation, {
    kind: "memberAttributesSet",
    memberId: 0x8e9e05c52164694dn,
    attributes: { name: "one", clientUrls: ["http://10.0.0.1:2379"] },
  });
  assert.deepEqual(decodeRaftRequest(request("PUT", PATH, "{}")).operation, {
    kind: "memberAttributesSet",
    memberId: 0x8e9e05c52164694dn,
    attributes: { name: "", clientUrls: [] },
  });
});

test("decodeRaftRequest: etcd's other v2 entries decode as v2FromEtcd", () => {
  const operationOf = (...fields: [string, string, string]) =>
    decodeRaftRequest(request(...fields)).operation;
  assert.deepEqual(operationOf("QGET", "", ""), { kind: "v2FromEtcd", isWrite: false });
  assert.deepEqual(operationOf("PUT", "/1/key", "x"), { kind: "v2FromEtcd", isWrite: true });
  assert.deepEqual(operationOf("PUT", `${PATH}/more`, "{}"), { kind: "v2FromEtcd", isWrite: true });
  assert.throws(() => operationOf("GET", PATH, "{}"), MalformedError);
  assert.throws(() => operationOf("PUT", PATH, "no JSON"), MalformedError);
});

test("marshalRaftRequest: a v2 entry starts like etcd's Request, and round-trips with a state hash", () => {
  const header = { memberPrefix: 0, sequence: 7, username: "u", authRevision: 3 };
  const fields = {
    key: "/k",
    value: "\xff",
    prevExist: false,
    prevIndex: 9n,
    expiresAtMs: 1_800_000_000_123,
  };
  const put: RaftRequest = {
    header,
    operation: { kind: "v2", request: { ...emptyV2Request("PUT"), ...fields } },
  };
  const sync: RaftRequest = {
    header,
    operation: { kind: "v2", request: { ...emptyV2Request("SYNC"), timeMs: 5 } },
  };
  const start = "\x08\x07\x12\x03PUT\x1a\x04/1/k\x22\x01\xff\x28\x00\x32\x00\x38\x09\x40\x00";
  assert.equal(marshalRaftRequest(put).toString("latin1", 0, start.length), start);
  for (const entry of [put, sync]) {
    assert.deepEqual(
      decodeRaftRequest(withEntryDigest(marshalRaftRequest(entry), { index: 1, a: 2, b: 3 })),
      entry,
    );
  }
});
