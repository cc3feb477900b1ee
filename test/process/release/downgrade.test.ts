/** What a cluster leaves behind for the release that it goes back to. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { checkOutRelease, skipWithoutRelease } from "../../support/harness/release.ts";

test("downgrade to 0.2.0: a quota was deleted → a former follower can bring a new member up to date", {
  skip: skipWithoutRelease("0.2.0"),
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2 });
  t.after(() => cluster.dispose());
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  const exitOf = async (line: string) =>
    (await ctl([`--endpoints=${leader.clientUrl}`, ...line.split(" ")])).code;
  assert.equal(await exitOf("quota set prefix q/ --keys 1"), 0);
  assert.deepEqual([await exitOf("put q/1 x"), await exitOf("put q/2 x")], [0, 1]);
  assert.equal(await exitOf("quota delete prefix q/"), 0);
  await cluster.caughtUp();

  const root = checkOutRelease("0.2.0");
  // This release does not run beside 0.2.0, so both members stop first.
  for (const member of [follower, leader]) {
    await member.stop();
    member.root = root;
  }
  await Promise.all([follower.start(), leader.start()]);
  await cluster.moveLeader(follower);
  const added = await cluster.register(true);
  added.root = root;
  await added.startLearner();
  await cluster.promote(added);
  const all = { key: Buffer.from("q/"), rangeEnd: Buffer.from("q0") };
  const { kvs } = await added.client.must(METHODS.range, all);
  assert.deepEqual(
    kvs.map(({ key }) => key.toString()),
    ["q/1"],
  );
});
