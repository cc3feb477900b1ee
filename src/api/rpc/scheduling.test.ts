/** Which calls wait for their client's turn, and what may happen to them meanwhile. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import type { Job } from "#scheduler";
import { emptyRangeRequest, encodeRangeRequest, marshal } from "#wire";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

const EMPTY = Buffer.alloc(0);
const RANGE = marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "a" });

/** A member so busy that a job runs only when the test says so. */
function setUp() {
  const rpc = new RpcFixture();
  const jobs: Job[] = [];
  const codes: number[] = [];
  rpc.member.scheduler.submit = (_requester, _bytes, job) => void jobs.push(job);
  const send = async (path: string, request: Buffer = EMPTY) => {
    const call = rpc.client.unary(`/etcdserverpb.${path}`, request, (code) => codes.push(code));
    await rpc.settle();
    return call;
  };
  return { rpc, jobs, codes, send };
}

test("scheduling: renewals and administration are answered while a read waits for its two turns", async () => {
  const { rpc, jobs, codes, send } = setUp();
  await send("KV/Range", RANGE);
  const renewals = rpc.stream("Lease/LeaseKeepAlive");
  renewals.call.send(EMPTY);
  for (const path of ["Maintenance/Status", "Cluster/MemberList"]) {
    assert.equal((await rpc.call(path, EMPTY)).code, 0);
  }
  assert.deepEqual([renewals.messages.length, jobs.length, codes], [1, 1, []]);
  jobs[0]?.run();
  jobs[1]?.run();
  await rpc.settle();
  assert.deepEqual([jobs.length, codes], [2, [0]]);
});

test("scheduling: a write that is canceled or refused while it waits is never proposed", async () => {
  const { rpc, jobs, codes, send } = setUp();
  (await send("Lease/LeaseRevoke")).cancel();
  await send("Lease/LeaseRevoke");
  jobs[0]?.run();
  jobs[1]?.refuse();
  await rpc.settle();
  assert.deepEqual([rpc.member.asked, codes.at(-1)], [[], errors.TooManyRequests.code]);
});

test("scheduling: a member that is quarantined while a call waits does not serve it", async () => {
  const { rpc, jobs, codes, send } = setUp();
  await send("Lease/LeaseLeases");
  rpc.member.isQuarantined = true;
  jobs[0]?.run();
  await rpc.settle();
  assert.deepEqual(codes, [errors.MemberQuarantined.code]);
});

test("scheduling: every ReadIndex that a client can cause is charged to it", async () => {
  const { rpc, send } = setUp();
  const identities: (string | undefined)[] = [];
  Object.assign(rpc.member, {
    readIndex: (_: unknown, requester?: { identity: string }) =>
      identities.push(requester?.identity),
  });
  const linearizable = Buffer.from([0x08, 1]);
  await send("Cluster/MemberList", linearizable);
  await send("Auth/UserList");
  await send("Auth/AuthEnable");
  assert.equal(identities.filter(Boolean).length, 3);
});
