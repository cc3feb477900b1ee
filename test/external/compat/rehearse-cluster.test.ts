/** `holdfast utl rehearse` on the directories of a cluster, and the migration that follows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { etcdBinaries, DEFAULT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { swapTo } from "../../support/harness/swap.ts";
import { rehearse, reportOn } from "./rehearsal.ts";

const START_MS_MAX = 120_000;
const SHORT_LOG = ["--snapshot-count=10", "--snapshot-catchup-entries=2"];

let written = 0;

/** Retries with another value, since the leader may change. */
async function write({ client, name }: ClusterMember, count: number): Promise<void> {
  const put = async (): Promise<boolean> => {
    written += 1;
    const [key, value] = [Buffer.from(`key-${written % 5}`), Buffer.from(`value-${written}`)];
    return (await client.call(METHODS.put, { key, value })).ok;
  };
  for (let at = 0; at < count; at += 1) await poll(`a put through ${name}`, put);
}

/** Stops a member that has caught up, and expects READY with the member's own HashKV. */
async function stopAndRehearse(member: ClusterMember) {
  const read = async () => (await member.client.call(METHODS.range, { key: Buffer.of(1) })).ok;
  await poll(`${member.name} has caught up`, read);
  const { hash } = await member.client.must(METHODS.hashKv, {});
  await member.stop();
  const report = await reportOn(member.dataDirectory, "ready");
  assert.equal(BigInt(report.hash), hash);
  return report;
}

test("rehearse: the members of a cluster of etcd", {
  skip: SKIP_UNLESS_LONG || etcdBinaries(DEFAULT_SERIES).skip,
}, async (t) => {
  const cluster = await ProcessCluster.start("etcd", { members: 3, series: DEFAULT_SERIES });
  t.after(() => cluster.dispose());
  const [first, second, third] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  await write(first, 10);

  await t.test("a learner → ready; once it is removed → blocked", async () => {
    const learner = await cluster.addLearner();
    const id = await learner.id();
    await write(first, 5);
    const revisionOf = async (member: ClusterMember) => (await member.status())?.header?.revision;
    const { header } = await first.client.must(METHODS.range, { key: Buffer.of(1) });
    await poll("it has caught up", async () => (await revisionOf(learner)) === header?.revision);
    await learner.stop();
    const report = await reportOn(learner.dataDirectory, "ready");
    assert.equal(BigInt(report.revision), header?.revision);

    await learner.startLearner();
    await cluster.promote(learner);
    // A leader has the entry of its own removal for certain. A follower may be cut off before.
    await cluster.moveLeader(learner);
    await cluster.remove(learner, id);
    await poll("it exits", async () => !learner.isRunning);
    const { blockers } = await reportOn(learner.dataDirectory, "blocked");
    assert.match(blockers.join(), new RegExp(`removes this member, 0*${id.toString(16)},`));
  });

  await t.test("an old leader, before and after its last entry is replaced → ready", async () => {
    await cluster.caughtUp();
    const leader = await cluster.leader();
    const others = cluster.members.filter((member) => member !== leader);
    await Promise.all(others.map((member) => member.kill()));
    const lost = { key: Buffer.from("lost") };
    assert.equal((await leader.client.call(METHODS.put, lost, { deadlineMs: 2_000 })).ok, false);
    await leader.kill();
    const { next } = await reportOn(leader.dataDirectory, "ready");
    assert.match(next, /^check that "etcdctl member list" still has this member/);
    await Promise.all(others.map((member) => member.start(START_MS_MAX)));
    await leader.start(START_MS_MAX);
    await write(leader, 10);
    assert.ok((await stopAndRehearse(leader)).comparedEntries >= 8);
    await leader.start(START_MS_MAX);
  });

  await t.test("a follower that was sent a snapshot → ready, from a rebuilt state", async () => {
    for (const member of cluster.members) await member.kill();
    await Promise.all([first, second].map((each) => each.launch(SHORT_LOG).ready(START_MS_MAX)));
    await write(first, 40);
    await third.start(START_MS_MAX);
    await write(third, 10);
    const report = await stopAndRehearse(third);
    assert.match(report.notCompared.join(), /is no longer in the WAL/);
    assert.ok(report.comparedEntries >= 8);
  });

  await t.test("it is migrated → nothing to rehearse; it goes back to etcd → ready", async () => {
    await swapTo(third, "holdfast");
    await third.start(START_MS_MAX);
    await write(third, 5);
    await cluster.assertAlike();
    await third.stop();
    assert.match((await rehearse(third.dataDirectory)).stderr, /Holdfast data directory already/);
    await swapTo(third, "etcd");
    await third.start(START_MS_MAX);
    await write(third, 10);
    assert.ok((await stopAndRehearse(third)).comparedEntries >= 8);
  });
});
