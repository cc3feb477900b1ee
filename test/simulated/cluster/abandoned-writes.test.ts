/** A write that waits in front of Raft is dropped once its caller has gone. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { CallOrigin } from "#grpc";
import {
  AuthRoleAddRequestSchema,
  emptyPutRequest,
  encodeCompactionRequest,
  encodeMessage,
  encodePutRequest,
  LockRequestSchema,
  marshal,
  MemberUpdateRequestSchema,
} from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";

const PUT = "/etcdserverpb.KV/Put";
const LOCK = "/v3lockpb.Lock/Lock";
const putOf = (value: string): Buffer =>
  marshal(encodePutRequest, { ...emptyPutRequest(), key: "k", value: Buffer.from(value) });
const lockOf = (lease: bigint): Buffer =>
  encodeMessage(LockRequestSchema, { name: Buffer.from("lock"), lease });

async function setUp(t: TestContext) {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  for (const id of [1n, 2n]) {
    const leaseGrant = { id, ttlSeconds: 600 };
    await cluster.settled(cluster.propose(leader, { kind: "leaseGrant", leaseGrant }));
  }
  await cluster.untilApplied();
  const [follower, other] = cluster.followers() as [ClusterNode, ClusterNode];
  const isolate = async (): Promise<void> => {
    cluster.network.partition([[follower.host], [leader.host, other.host]]);
    await cluster.until(() => follower.running.leader === 0n, "the follower to lose its leader");
  };
  const heal = async (): Promise<void> => {
    await cluster.run(300);
    cluster.network.heal();
    await cluster.run(2_000);
  };
  return { cluster, caller: new RpcCaller(cluster), leader, follower, isolate, heal };
}

const WRITES: Readonly<Record<string, (node: ClusterNode) => Buffer>> = {
  [PUT]: () => putOf("v"),
  [LOCK]: () => lockOf(1n),
  "/etcdserverpb.KV/Compact": () =>
    marshal(encodeCompactionRequest, { revision: 1, physical: false }),
  "/etcdserverpb.Auth/RoleAdd": () => encodeMessage(AuthRoleAddRequestSchema, { name: "role" }),
  "/etcdserverpb.Cluster/MemberUpdate": ({ id, peerUrls }) =>
    encodeMessage(MemberUpdateRequestSchema, { ID: id, peerURLs: [...peerUrls] }),
};

for (const [path, requestOf] of Object.entries(WRITES)) {
  test(`${path}: waits for a leader → enters the log only if its caller is still there`, async (t) => {
    const { caller, leader, follower, isolate, heal } = await setUp(t);
    const entriesOf = async (cancelMs: number, origin: () => Partial<CallOrigin>) => {
      await isolate();
      const { raft } = leader.running.core;
      const { lastIndex } = raft;
      void caller.call(follower, path, requestOf(follower), cancelMs, origin());
      await heal();
      return raft.lastIndex - lastIndex;
    };
    const soon = () => ({ deadlineMs: follower.process.monotonicMs() + 200 });
    assert.equal(await entriesOf(200, () => ({})), 0, "canceled");
    assert.equal(await entriesOf(9_000, soon), 0, "past its deadline");
    assert.equal(await entriesOf(9_000, () => ({ hasLeft: () => true })), 0, "disconnected");
    assert.notEqual(await entriesOf(9_000, () => ({})), 0, "waiting");
  });
}

test("Lock: a waiter leaves while its member has no leader → its key is still deleted", async (t) => {
  const { cluster, caller, leader, follower, isolate, heal } = await setUp(t);
  await cluster.settled(caller.call(leader, LOCK, lockOf(1n), 1_000));
  const waiting = caller.call(follower, LOCK, lockOf(2n), 3_000);
  await cluster.run(100);
  await isolate();
  await cluster.settled(waiting);
  assert.equal(cluster.read(leader, "lock/2"), "");
  await heal();
  assert.equal(cluster.read(leader, "lock/2"), undefined);
});
