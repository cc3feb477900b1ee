/** An alarm that concerns one Holdfast member must not make etcd members drop writes. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { AlarmAction, AlarmType } from "#wire";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { BUILT_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import type { AlarmRequest } from "../../support/harness/messages.ts";
import {
  etcdctl,
  holdfastCommand,
  http,
  poll,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { field, schema } from "../../support/harness/proto.ts";
import { checkOutRelease, skipWithoutRelease } from "../../support/harness/release.ts";
import { skipSwapWith, swapTo } from "../../support/harness/swap.ts";

const WAIT_TIMEOUT_MS = 120_000;
/** The ID of a nonexistent member, so that no repair ever clears the alarms raised for it. */
const memberId = 0xbadn;
const action = AlarmAction.ACTIVATE;
const flags = ["--strict-reconfig-check=false"];
const skipUnlessLong = SKIP_UNLESS_LONG || etcdBinaries("3.7").skip;
const SCOPED_ALARM = {
  ...METHODS.alarm,
  request: schema<AlarmRequest & { isScoped: boolean }>([
    field("action", 1, "int32"),
    field("memberId", 2, "uint64"),
    field("alarm", 3, "int32"),
    field("isScoped", 2001, "bool"),
  ]),
};

/** Writes through `writer`, and waits until each running member has applied the write. */
async function assertReplicated(cluster: ProcessCluster, writer: ClusterMember, name: string) {
  const key = Buffer.from(name);
  const { header } = await writer.client.must(METHODS.put, { key, value: key });
  const index = (await writer.status())?.raftAppliedIndex ?? assert.fail("no status");
  for (const member of cluster.running) {
    const hasApplied = async () => ((await member.status())?.raftAppliedIndex ?? 0n) >= index;
    await poll(`${member.name} applies the write`, hasApplied, WAIT_TIMEOUT_MS);
    const { kvs } = await member.client.must(METHODS.range, { key, serializable: true });
    assert.equal(kvs[0]?.modRevision, header?.revision, `${name} on ${member.name}`);
  }
}

for (const series of BUILT_SERIES) {
  test(`member-scoped alarm: etcd ${series} receives it by log, snapshot or export → it still applies every write`, {
    skip: skipSwapWith(series),
  }, async (t) => {
    const cluster = await ProcessCluster.start("etcd", { members: 1, series, flags });
    t.after(() => cluster.dispose());
    const ours = cluster.member(0);
    await assertReplicated(cluster, ours, "before");
    await ours.stop();
    // An imported member's WAL begins at the import, so new members need a snapshot.
    await swapTo(ours, "holdfast");
    await ours.start(WAIT_TIMEOUT_MS);
    const theirs = await cluster.addLearner();
    await assertReplicated(cluster, ours, "no alarm");

    const raise = async (alarm: number) =>
      await ours.client.must(SCOPED_ALARM, { action, memberId, alarm, isScoped: true });
    for (const alarm of [AlarmType.NOSPACE, AlarmType.CORRUPT]) {
      assert.deepEqual((await raise(alarm)).alarms, [{ memberId, alarm }]);
    }
    assert.deepEqual((await ours.client.must(METHODS.alarm, {})).alarms, [
      { memberId, alarm: AlarmType.CORRUPT },
    ]);
    await assertReplicated(cluster, ours, "log");

    await cluster.promote(theirs);
    await cluster.addLearner();
    await assertReplicated(cluster, ours, "snapshot");

    // Raise CORRUPT through etcd, as its corruption check would: Holdfast must reject writes too.
    const corrupt = { memberId, alarm: AlarmType.CORRUPT };
    await theirs.client.must(METHODS.alarm, { action, ...corrupt });
    const put = await ours.client.call(METHODS.put, { key: Buffer.from("rejected") });
    assert.match(put.ok ? "acknowledged" : put.refusal.message, /corrupt cluster/);
    await ours.client.must(METHODS.alarm, { action: AlarmAction.DEACTIVATE, ...corrupt });

    await ours.stop();
    await swapTo(ours, "etcd");
    await ours.start(WAIT_TIMEOUT_MS);
    await assertReplicated(cluster, theirs, "export");
  });

  // Regression: etcd read the row as an alarm of type NONE, which returned after every restart.
  test(`member-scoped alarm: etcd ${series} restores a snapshot that was saved meanwhile → it is healthy, and has no alarm`, {
    skip: skipSwapWith(series),
  }, async (t) => {
    const cluster = await ProcessCluster.start("holdfast", {
      members: 1,
      series,
      env: { ETCD_COMPAT: series },
    });
    t.after(() => cluster.dispose());
    const member = cluster.member(0);
    const alarm = AlarmType.NOSPACE;
    await member.client.must(SCOPED_ALARM, { action, memberId, alarm, isScoped: true });
    const file = join(temporaryDirectory("alarm"), "snapshot.db");
    const saved = await etcdctl(member.server, ["snapshot", "save", file], { series });
    assert.equal(saved.code, 0, saved.stderr);
    await member.stop();
    member.wipe();

    const { name, dataDirectory, peerUrl } = member;
    const restored = await run(etcdBinaries(series).etcdutl, [
      ...["snapshot", "restore", file, "--name", name, "--data-dir", dataDirectory],
      ...["--initial-cluster", `${name}=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl],
    ]);
    assert.equal(restored.code, 0, restored.stderr);
    member.kind = "etcd";
    member.launch();
    await cluster.caughtUp();

    assert.deepEqual((await member.client.must(METHODS.alarm, {})).alarms, []);
    assert.equal((await http(`${member.clientUrl}/health`)).status, 200);
  });
}

test("member-scoped alarm: one member's disk → etcdctl and ctl call only that member unhealthy", {
  skip: etcdBinaries("3.7").skip,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2, series: "3.7" });
  t.after(() => cluster.dispose());
  const [full, other] = [cluster.member(0), cluster.member(1)];
  const raised = { memberId: await full.id(), alarm: AlarmType.NOSPACE };
  await full.client.must(SCOPED_ALARM, { action, ...raised, isScoped: true });
  const line = new RegExp(`^memberID:${raised.memberId} +alarm:NOSPACE *\n$`);
  const theirs = (at: ClusterMember, ...args: string[]) =>
    etcdctl(at.server, args, { series: "3.7" });
  const { program, args: launch } = holdfastCommand();
  const ours = (at: ClusterMember, ...args: string[]) =>
    run(program, [...launch, "ctl", `--endpoints=${at.address}`, ...args]);
  for (const tool of [theirs, ours]) {
    assert.match((await tool(full, "alarm", "list")).stdout, line);
    assert.equal((await tool(full, "endpoint", "health")).code, 1);
    assert.equal((await tool(other, "endpoint", "health")).code, 0);
  }
  assert.match((await ours(other, "alarm", "list")).stdout, line);
});

test("member-scoped alarm: 0.2.0 left it in the log, and etcd joins after the upgrade → it keeps every write", {
  skip: skipUnlessLong || skipWithoutRelease("0.2.0"),
}, async (t) => {
  const root = checkOutRelease("0.2.0");
  const cluster = await ProcessCluster.start("holdfast", {
    members: 1,
    series: "3.7",
    flags,
    root,
  });
  t.after(() => cluster.dispose());
  const ours = cluster.member(0);
  // 0.2.0 turns a cluster-wide NOSPACE into a member-scoped one without clearing it first.
  await ours.client.must(METHODS.alarm, { action, memberId, alarm: AlarmType.NOSPACE });
  for (const alarm of [AlarmType.NOSPACE, AlarmType.CORRUPT]) {
    await ours.client.must(SCOPED_ALARM, { action, memberId, alarm, isScoped: true });
    await assertReplicated(cluster, ours, `during alarm ${alarm}`);
    await ours.client.must(METHODS.alarm, { action: AlarmAction.DEACTIVATE, memberId, alarm });
  }
  await ours.stop();
  ours.root = undefined;
  await ours.start(WAIT_TIMEOUT_MS);
  const theirs = await cluster.register(true, "etcd");
  await theirs.startLearner();
  await assertReplicated(cluster, ours, "after");
  assert.doesNotMatch(theirs.server.log, /database snapshot/);
});

test("member-scoped alarm: a member joins from etcd's snapshot while it is active → no digest mismatch after it is cleared", {
  skip: skipUnlessLong,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2, series: "3.7", flags });
  t.after(() => cluster.dispose());
  const [theirs, ours] = [cluster.member(0), cluster.member(1)];
  const corrupt = { memberId, alarm: AlarmType.CORRUPT };
  await ours.client.must(SCOPED_ALARM, { action, ...corrupt, isScoped: true });
  await assertReplicated(cluster, ours, "before");
  await theirs.stop();
  // An exported member's WAL begins at the export, so new members need a snapshot.
  await swapTo(theirs, "etcd");
  await theirs.start(WAIT_TIMEOUT_MS);
  await cluster.moveLeader(theirs);
  const joined = await cluster.add();
  // Status shows the member's own alarms. While it catches up, it forwards a request for the list.
  assert.deepEqual((await joined.client.must(METHODS.status, {})).errors, []);
  await cluster.moveLeader(ours);
  for (const name of ["digest sent", "digest adopted"]) await assertReplicated(cluster, ours, name);
  await ours.client.must(METHODS.alarm, { action: AlarmAction.DEACTIVATE, ...corrupt });
  for (const name of ["cleared", "compared"]) await assertReplicated(cluster, ours, name);
  assert.doesNotMatch(joined.server.log, /digest mismatch/);
});
