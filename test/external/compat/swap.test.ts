/** Clusters of real etcd become Holdfast and etcd again by swapping the program on each member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  AuthClient,
  DENIED,
  grant,
  READWRITE,
  type Request,
  request,
} from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { BUILT_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { etcdctl, http, poll } from "../../support/harness/process.ts";
import { decided, skipSwapWith, swapTo, Traffic } from "../../support/harness/swap.ts";

const WAIT_TIMEOUT_MS = 120_000;

async function idsOf({ client }: ClusterMember): Promise<string> {
  const { header, members } = await client.must(METHODS.memberList, { linearizable: true });
  const rows = members.map(({ id, name, peerUrls, clientUrls }) =>
    [id, name, peerUrls, clientUrls].join(),
  );
  return [header?.clusterId, header?.memberId, ...rows.sort()].join(" ");
}

async function versionsOf(member: ClusterMember): Promise<Record<string, string>> {
  return JSON.parse((await http(`${member.clientUrl}/version`)).body) as Record<string, string>;
}

async function assertOneIncarnation(cluster: ProcessCluster): Promise<void> {
  const all = () =>
    Promise.all(cluster.members.map(async (member) => (await versionsOf(member))["incarnation"]));
  await poll("an incarnation", async () => !(await all()).includes(undefined), WAIT_TIMEOUT_MS);
  assert.equal(new Set(await all()).size, 1);
}

for (const series of BUILT_SERIES) {
  const skip = skipSwapWith(series);

  test(`swap: etcd ${series} to Holdfast and back under traffic → nothing lost, same IDs and HashKV`, {
    skip,
  }, async (t) => {
    const flags = ["--snapshot-count", "50"];
    const cluster = await ProcessCluster.start("etcd", { members: 3, series, flags });
    const traffic = await Traffic.start(cluster);
    t.after(() => traffic.stop().then(() => cluster.dispose()));
    await decided(cluster, series);
    const ids = await Promise.all(cluster.members.map(idsOf));
    for (const kind of ["holdfast", "etcd"] as const) {
      for (const [position, member] of cluster.members.entries()) {
        await traffic.advance();
        await (position === 1 ? member.kill() : member.stop());
        await swapTo(member, kind);
        await member.start(WAIT_TIMEOUT_MS);
        // Each program leads the other at some point.
        if (position === 0) await cluster.moveLeader(member);
      }
      await traffic.advance();
      assert.deepEqual(await Promise.all(cluster.members.map(idsOf)), ids);
      if (kind === "holdfast") await assertOneIncarnation(cluster);
      for (const member of cluster.members) {
        const { etcdserver = "", etcdcluster, holdfast } = await versionsOf(member);
        assert.deepEqual([etcdserver.slice(0, 3), etcdcluster], [series, `${series}.0`]);
        assert.equal(holdfast !== undefined, kind === "holdfast");
        assert.deepEqual((await member.client.must(METHODS.alarm, {})).alarms, []);
      }
    }
    await traffic.verify();
  });

  test(`mixed cluster: an etcd ${series} follower restarts from a Holdfast snapshot, and all 400 lease renewals that it forwards succeed`, {
    skip,
  }, async (t) => {
    const cluster = await ProcessCluster.start("etcd", { members: 1, series });
    t.after(() => cluster.dispose());
    await decided(cluster, series);
    const leader = cluster.member(0);
    await leader.client.must(METHODS.put, { key: Buffer.from("key-0") });
    await leader.stop();
    // An imported member's WAL begins at the import, so the next member needs a snapshot.
    await swapTo(leader, "holdfast");
    await leader.start(WAIT_TIMEOUT_MS);
    const follower = await cluster.addLearner();
    await leader.server.says(/sent database snapshot/);
    await cluster.promote(follower);
    await follower.kill();
    await follower.start(WAIT_TIMEOUT_MS);
    if ((await cluster.leader()) !== leader) await cluster.moveLeader(leader);
    await cluster.assertAlike();
    assert.equal((await follower.client.must(METHODS.memberList, {})).members.length, 2);

    const { id } = await leader.client.must(METHODS.leaseGrant, { ttl: 600n });
    await follower.client.must(METHODS.range, { key: Buffer.from("key-0") });
    const renewals = Array.from({ length: 400 }, () => follower.client.keepAlive());
    for (const renewal of renewals) renewal.send({ id });
    await Promise.all(renewals.map((one) => one.until((got) => got.length > 0, WAIT_TIMEOUT_MS)));
    for (const renewal of renewals) renewal.cancel();
    assert.ok(renewals.every(({ received }) => received[0]?.ttl === 600n));
    assert.doesNotMatch(leader.server.log, /rejected connections/);
    assert.equal((await http(`${leader.peerUrl}/version`)).status, 200);
  });

  test(`mixed: etcd ${series} with users → both programs enforce them, and expire a lease alike`, {
    skip: skip || SKIP_UNLESS_LONG,
  }, async (t) => {
    const flags = ["--bcrypt-cost", "4"];
    const cluster = await ProcessCluster.start("etcd", { members: 3, series, flags });
    const [ours, theirs] = [cluster.member(0), cluster.member(1)];
    const clients = [new AuthClient(ours.address), new AuthClient(theirs.address)] as const;
    t.after(async () => {
      for (const client of clients) client.close();
      await cluster.dispose();
    });
    await decided(cluster, series);
    await clients[1].addUser("alice", await clients[1].enable());
    await ours.stop();
    await swapTo(ours, "holdfast");
    await ours.start(WAIT_TIMEOUT_MS);
    const as = async (client: AuthClient, user: string, sent: Request) =>
      client.send(sent, await client.login(user));
    const words = ["--user", "root:root-secret", "--command-timeout=60s"];
    const id = /"MemberID" : (\d+)/.exec(
      (await etcdctl(ours, [...words, "get", "a", "-w", "fields"], { series })).stdout,
    )?.[1];
    const endpoints = { address: cluster.addresses.join() };
    const moved = await etcdctl(
      endpoints,
      [...words, "move-leader", BigInt(id ?? 0).toString(16)],
      { series },
    );
    assert.equal(moved.code, 0, moved.stderr);
    await as(clients[0], "root", grant("alice", READWRITE, "a"));
    await as(clients[0], "alice", request(METHODS.leaseGrant, { id: 5n, ttl: 10n }));
    const put = (key: string) => request(METHODS.put, { key: Buffer.from(key), lease: 5n });
    for (const client of clients) {
      assert.equal((await as(client, "alice", put("a"))).status, "OK");
      assert.equal((await as(client, "alice", put("b"))).status, DENIED);
    }
    for (const member of [ours, theirs]) {
      const isGone = async () => {
        const { code, stdout } = await etcdctl(member, [...words, "get", "a"], { series });
        return code === 0 && stdout === "";
      };
      await poll("the lease expires", isGone, WAIT_TIMEOUT_MS);
    }
  });
}

test("swap: etcd 3.4 → refused beside running members, converted and back when all are stopped (DB-05)", {
  skip: etcdBinaries("3.4").skip || SKIP_UNLESS_LONG,
}, async (t) => {
  const cluster = await ProcessCluster.start("etcd", { members: 3, series: "3.4" });
  const traffic = await Traffic.start(cluster);
  t.after(() => traffic.stop().then(() => cluster.dispose()));
  await decided(cluster, "3.4");
  const first = cluster.member(0);
  await first.stop();
  await swapTo(first, "holdfast");
  assert.notEqual((await first.launch().exited).code, 0);
  assert.match(first.server.log, /etcd 3.4 is running at .* stop all members/);
  first.kind = "etcd";
  await first.start(WAIT_TIMEOUT_MS);
  for (const kind of ["holdfast", "etcd"] as const) {
    await traffic.advance();
    await Promise.all(cluster.members.map((member) => member.stop()));
    await Promise.all(cluster.members.map((member) => swapTo(member, kind)));
    await Promise.all(cluster.members.map((member) => member.start(WAIT_TIMEOUT_MS)));
    if (kind === "holdfast") await assertOneIncarnation(cluster);
  }
  await traffic.advance();
  await traffic.verify();
});

test("mixed cluster: a member without --compat joins etcd 3.8 → it runs as 3.8, also after a restart", {
  skip: SKIP_UNLESS_LONG || etcdBinaries("3.8").skip,
}, async (t) => {
  const cluster = await ProcessCluster.start("etcd", { members: 1, series: "3.8" });
  t.after(() => cluster.dispose());
  await decided(cluster, "3.8");
  await cluster.member(0).client.must(METHODS.put, { key: Buffer.from("key-0") });
  const ours = await cluster.register(true);
  ours.kind = "holdfast";
  await ours.startLearner();
  await cluster.promote(ours);
  await ours.kill();
  await ours.start(WAIT_TIMEOUT_MS);
  const { etcdserver, holdfast } = await versionsOf(ours);
  assert.deepEqual([etcdserver, holdfast !== undefined], ["3.8.0", true]);
  await cluster.assertAlike();
});
