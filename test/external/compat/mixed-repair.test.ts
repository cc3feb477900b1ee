/** Halfway through a migration from etcd, a member that runs Holdfast loses its data. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { type ClusterMember, ProcessCluster } from "../../support/harness/cluster.ts";
import {
  BUILT_SERIES,
  DEFAULT_SERIES,
  type EtcdSeries,
} from "../../support/harness/etcd-binaries.ts";
import { poll } from "../../support/harness/process.ts";
import { decided, skipSwapWith, swapTo } from "../../support/harness/swap.ts";

const WAIT_TIMEOUT_MS = 120_000;

async function convert(member: ClusterMember): Promise<void> {
  await member.stop();
  await swapTo(member, "holdfast");
  await member.start(WAIT_TIMEOUT_MS);
}

async function alarmsOf({ client }: ClusterMember) {
  return (await client.must(METHODS.alarm, {})).alarms;
}

/** Starts a Holdfast leader and an etcd member. The third member is stopped and has no data. */
async function withWipedMember(t: TestContext, series: EtcdSeries) {
  const cluster = await ProcessCluster.start("etcd", { members: 3, series });
  t.after(() => cluster.dispose());
  const [leader, wiped, etcd] = cluster.members;
  await decided(cluster, series);
  for (const member of [leader, wiped]) await convert(member);
  if ((await cluster.leader()) !== leader) await cluster.moveLeader(leader);
  await wiped.client.must(METHODS.put, { key: Buffer.from("before") });
  const oldId = await wiped.id();
  await wiped.kill();
  wiped.wipe();
  return { cluster, leader, wiped, etcd, oldId };
}

// Regression: etcd 3.5 panicked when it applied the TIME_TRAVEL alarm, so the quorum was lost.
for (const series of BUILT_SERIES) {
  test(`mixed cluster: a Holdfast leader replaces a wiped member → etcd ${series} keeps running, and no alarm stays`, {
    skip: skipSwapWith(series),
  }, async (t) => {
    const { cluster, wiped, etcd, oldId } = await withWipedMember(t, series);

    await wiped.start(WAIT_TIMEOUT_MS);
    await wiped.server.says(/rejoined as voter/);

    assert.notEqual(await wiped.id(), oldId);
    await etcd.client.must(METHODS.put, { key: Buffer.from("after") });
    assert.doesNotMatch(etcd.server.log, /unimplemented alarm|alarm raised/);
    await cluster.assertAlike();
    for (const member of cluster.members) assert.deepEqual(await alarmsOf(member), []);
  });
}

// Regression: clearing the alarm changed only the state digests of the members that had its row.
test("mixed cluster: the last etcd member is converted during a replacement → no member is taken for corrupt", {
  skip: skipSwapWith(DEFAULT_SERIES),
}, async (t) => {
  const { cluster, leader, wiped, etcd: last } = await withWipedMember(t, DEFAULT_SERIES);
  // On another port, the replacement cannot receive a snapshot, so the alarm stays.
  wiped.launch(["--listen-peer-urls", "http://127.0.0.1:0"]);
  const hasLearner = async () =>
    (await leader.client.must(METHODS.memberList, {})).members.some(({ isLearner }) => isLearner);
  await poll("the replacement is added", hasLearner, WAIT_TIMEOUT_MS);
  await convert(last);
  if ((await cluster.leader()) !== leader) await cluster.moveLeader(leader);
  await last.client.must(METHODS.put, { key: Buffer.from("during") });
  assert.equal((await alarmsOf(leader)).length, 1);
  assert.deepEqual(await alarmsOf(last), []);

  await wiped.stop();
  await wiped.start(WAIT_TIMEOUT_MS);
  await wiped.server.says(/rejoined as voter/);

  for (const { client } of cluster.members)
    await client.must(METHODS.put, { key: Buffer.from("after") });
  await cluster.assertAlike();
  for (const member of cluster.members) {
    assert.deepEqual(await alarmsOf(member), []);
    assert.doesNotMatch(member.server.log, /CORRUPT|digest.*differ/);
  }
});
