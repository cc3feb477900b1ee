/** A member with an empty disk receives a copy of the leader's store, between real processes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { poll } from "../../support/harness/process.ts";

const KEYS = 900;
/** Flags that compact the Raft log early, so that a member that starts later needs a snapshot. */
const FLAGS = [
  "--snapshot-count=200",
  "--snapshot-catchup-entries=50",
  "--backend-batch-interval=100ms",
];

async function write(member: ClusterMember, from: number, count: number): Promise<void> {
  const puts: Promise<unknown>[] = [];
  for (let at = from; at < from + count; at += 1) {
    const key = Buffer.from(`key ${at % KEYS}`);
    puts.push(member.client.must(METHODS.put, { key, value: Buffer.alloc(500, `value ${at}`) }));
  }
  await Promise.all(puts);
}

/** Writes enough revisions that the leader sends its key index with the store. */
async function rewrite(member: ClusterMember): Promise<void> {
  const success = Array.from({ length: 100 }, (_, at) => ({
    put: { key: Buffer.from(`often ${at}`), value: Buffer.from("v") },
  }));
  // Send 50 transactions at a time: on a busy machine the last of 1 000 would time out.
  for (let round = 0; round < 20; round += 1) {
    const some = Array.from({ length: 50 }, () => member.client.must(METHODS.txn, { success }));
    await Promise.all(some);
  }
}

async function assertSame(one: ClusterMember, other: ClusterMember): Promise<void> {
  const { hash, header } = await one.client.must(METHODS.hashKv, {});
  const revision = header?.revision ?? 0n;
  await poll("the same revision", async () => {
    const found = await other.client.must(METHODS.hashKv, {});
    return found.header?.revision === revision;
  });
  const found = await other.client.must(METHODS.hashKv, { revision });
  assert.equal(found.hash, hash);
}

test("catch-up: a member with an empty disk → gets the leader's store and key index, and has the same HashKV, also after a kill (PE-04, CL-08)", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 1, flags: FLAGS });
  t.after(() => cluster.dispose());
  const leader = cluster.member(0);
  await write(leader, 0, 1500);
  await rewrite(leader);
  await leader.client.must(METHODS.deleteRange, { key: Buffer.from("key 7") });

  const first = await cluster.add();
  await first.server.says(/"installing a snapshot".*"format":"store"/);
  await first.server.says(/"restored the key index".*"checkpoint-revision":[1-9]/);
  await assertSame(leader, first);
  await write(first, 1500, 20);
  await assertSame(leader, first);
  await first.kill();
  await first.start();
  await assertSame(leader, first);

  // Replace the member, as after a lost disk: the leader sends its store a second time.
  // The restart of one of two voters may have changed the leader.
  await cluster.moveLeader(leader);
  const id = await first.id();
  await cluster.remove(first, id);
  await first.server.exited;
  await write(leader, 1520, 400);
  const second = await cluster.add();
  await second.server.says(/"installing a snapshot".*"format":"store"/);
  await assertSame(leader, second);
});
