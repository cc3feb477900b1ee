/** A follower's read request has a field that etcd does not know. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "#client";
import { ClusterMember } from "../../support/harness/cluster.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { LoopbackNetwork } from "../../support/harness/network.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { checkOutRelease, PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";
import { METHODS } from "../../support/harness/client.ts";

for (const other of [PREVIOUS, "3.5", "3.6", "3.7"] as const) {
  const series = other === PREVIOUS ? undefined : other;
  const skip =
    SKIP_UNLESS_LONG || (series ? etcdBinaries(series).skip : skipWithoutRelease(PREVIOUS));

  test(`reads beside ${other}: under each leader, and as it moves → none is stale`, {
    skip,
  }, async (t) => {
    const network = new LoopbackNetwork();
    const places = [await network.place(), await network.place(), await network.place()];
    const initialCluster = places
      .map((one, at) => `m${at}=http://${one.peerHost}:${one.peerPort}`)
      .join();
    const members = places.map((place, at) => {
      const member = new ClusterMember(at === 0 && series ? "etcd" : "holdfast", `m${at}`, place, {
        directory: temporaryDirectory("mixed"),
        ...{ initialCluster, series, state: "new", env: {} },
        flags: at > 0 && series ? [`--compat=${series}`] : [],
        root: at === 0 && !series ? checkOutRelease(PREVIOUS) : undefined,
      });
      t.after(() => member.dispose());
      return member;
    });
    await Promise.all(members.map((member) => member.start()));
    const endpoints = members.map(({ clientUrl }) => clientUrl);
    using client = connect({ endpoints, timeoutMs: 60_000 });
    const ids = await Promise.all(members.map((member) => member.id()));

    let newest = 0;
    const readEverywhere = () =>
      Promise.all(
        endpoints.map(async (endpoint) => {
          const { kvs } = await client.kv.get("key", { endpoint });
          assert.equal(kvs[0]?.modRevision ?? 0, newest, endpoint);
        }),
      );
    const leaders = () => Promise.all(members.map(async (one) => (await one.status())?.leader));
    for (const targetId of ids) {
      const leader = members[ids.indexOf((await leaders())[0])];
      await Promise.all([leader.client.must(METHODS.moveLeader, { targetId }), readEverywhere()]);
      await poll("the new leader", async () => (await leaders()).every((id) => id === targetId));
      for (let count = 0; count < 150; count += 1) {
        newest = (await client.kv.put("key", "", { endpoint: endpoints[count % 3] })).header
          .revision;
        await readEverywhere();
      }
    }
  });
}
