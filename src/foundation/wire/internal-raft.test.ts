import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRaftRequest, marshalRaftRequest } from "./internal-raft.ts";
import type { RaftOperation } from "./operations.ts";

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
