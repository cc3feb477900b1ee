/** Halfway through a migration from etcd, a member that runs Holdfast loses its data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { BUILT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { http, poll } from "../../support/harness/process.ts";
import { skipSwapWith, swapTo } from "../../support/harness/swap.ts";

const WAIT_TIMEOUT_MS = 120_000;

// Regression: etcd 3.5 panicked when it applied the TIME_TRAVEL alarm, so the quorum was lost.
for (const series of BUILT_SERIES) {
  test(`mixed cluster: a Holdfast leader replaces a wiped member → etcd ${series} keeps running, and no alarm stays`, {
    skip: skipSwapWith(series),
  }, async (t) => {
    const cluster = await ProcessCluster.start("etcd", { members: 3, series });
    t.after(() => cluster.dispose());
    const [leader, wiped, etcd] = cluster.members;
    for (const member of [leader, wiped]) {
      const isDecided = async () =>
        (await http(`${member.clientUrl}/version`)).body.includes(`"etcdcluster":"${series}.0"`);
      await poll("the cluster version", isDecided, WAIT_TIMEOUT_MS);
      await member.stop();
      await swapTo(member, "holdfast");
      await member.start(WAIT_TIMEOUT_MS);
    }
    if ((await cluster.leader()) !== leader) await cluster.moveLeader(leader);
    await wiped.client.must(METHODS.put, { key: Buffer.from("before") });
    const oldId = await wiped.id();
    const { server } = etcd;

    await wiped.kill();
    wiped.wipe();
    await wiped.start(WAIT_TIMEOUT_MS);
    await wiped.server.says(/rejoined as voter/);

    assert.notEqual(await wiped.id(), oldId);
    await etcd.client.must(METHODS.put, { key: Buffer.from("after") });
    assert.doesNotMatch(server.log, /unimplemented alarm|alarm raised/);
    await cluster.assertAlike();
    for (const { client } of cluster.members)
      assert.deepEqual((await client.must(METHODS.alarm, {})).alarms, []);
  });
}
