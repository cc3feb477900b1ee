import assert from "node:assert/strict";
import { test } from "node:test";
import type { RangeQuery } from "#mvcc";
import { decodeHeaderOf, emptyRangeRequest, encodeRangeRequest, marshal } from "#wire";
import { openFixture } from "../../../test/support/fixtures/apply.ts";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

test("RangeStream: sees a write that is applied during its ReadIndex round (RS-07)", async () => {
  // Regression: the revision was taken when the request arrived, so followers served stale data.
  const { store } = await openFixture();
  const rpc = new RpcFixture();
  const { member } = rpc;
  member.readIndex = (waiter) => {
    member.currentRevision = 43;
    waiter.done();
  };
  const revisions: number[] = [];
  const openRange = (query: RangeQuery) => {
    revisions.push(query.revision);
    return store.openRange({ ...query, revision: 0 });
  };
  Object.assign(member, { openRange });
  const stream = rpc.stream("KV/RangeStream");
  stream.call.send(
    marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "a", countOnly: true }),
  );
  await rpc.settle();
  assert.deepEqual(revisions, [43]);
  const [response = Buffer.alloc(0)] = stream.messages;
  // Skip the two-byte tag and length of field 1 to reach the RangeResponse and its header.
  assert.equal(decodeHeaderOf(response.subarray(2)).revision, 43);
});
