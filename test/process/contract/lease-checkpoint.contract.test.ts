/** The entry of a lease checkpoint, which etcd and Holdfast read as different operations. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import { decodeRaftRequest, encodeRaftRequest, marshal } from "#wire";
import { InternalRaftRequestSchema } from "./gen/etcdserverpb/raft_internal_pb.ts";

test("lease checkpoints: their entry has an empty transaction, which etcd prefers and Holdfast skips", () => {
  const header = { memberPrefix: 1, sequence: 2, username: "", authRevision: 0 };
  for (const remainingTtlSeconds of [1, 128, 2 ** 31, Number.MAX_SAFE_INTEGER, -1]) {
    const checkpoints = [{ id: -1n, remainingTtlSeconds }];
    const request = { header, operation: { kind: "leaseCheckpoint" as const, checkpoints } };
    const bytes = marshal(encodeRaftRequest, request);
    assert.deepEqual(decodeRaftRequest(bytes), request);
    const { txn, leaseCheckpoint } = fromBinary(InternalRaftRequestSchema, bytes);
    assert.deepEqual([txn?.compare, txn?.success, txn?.failure], [[], [], []]);
    assert.deepEqual(
      leaseCheckpoint?.checkpoints.map(({ ID, remainingTTL }) => [ID, remainingTTL]),
      [[-1n, BigInt(remainingTtlSeconds)]],
    );
  }
});
