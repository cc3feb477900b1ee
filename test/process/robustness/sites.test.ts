/** Three real processes at three sites, whose links take 2, 40 and 150 ms, with jitter. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { health, keysOf, page, put } from "../../support/harness/diagnosis.ts";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { DISTANT_TIMING, ThreeSites } from "../../support/harness/sites.ts";
import { runScenario, SEED } from "./scenario.ts";

const ROUND_TRIPS_MS = [2, 40, 150] as const;
/** Members know their round-trip times after 8 s. */
const STEADY_SECONDS = randomRuns(15, 600);
const WAIT_MS = 60_000;
const skip = SKIP_UNLESS_LONG;

/** A member that was quarantined has a repair event, and one that was replaced has a new ID. */
function identitiesOf({ members }: ProcessCluster): Promise<unknown[]> {
  return Promise.all(
    members.map(async (member) => {
      const { memberId, log } = JSON.parse((await page(member, "/health/details")).text);
      const repairs = (log as { kind: string }[]).filter(({ kind }) => kind !== "slow disk");
      return { memberId, repairs };
    }),
  );
}

function termsOf({ members }: ProcessCluster): Promise<unknown[]> {
  return Promise.all(members.map(async (member) => (await member.status())?.raftTerm));
}

test(`sites: ${STEADY_SECONDS} s of writes at all sites → no election or repair, and health shows the round trips`, {
  skip,
}, async (t) => {
  const network = new ThreeSites(ROUND_TRIPS_MS);
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    network,
    ...DISTANT_TIMING,
  });
  t.after(() => cluster.dispose());
  // The leader's quorum is then 40 ms away, and its other follower 150 ms.
  await cluster.moveLeader(cluster.member(2));
  for (const member of cluster.members) await put(member, "first");
  const before = [await termsOf(cluster), await identitiesOf(cluster)];
  const keys = ["first"];
  for (const endMs = performance.now() + STEADY_SECONDS * 1_000; performance.now() < endMs;) {
    const key = `key-${keys.length}`;
    await put(cluster.member(keys.length % 3), key);
    keys.push(key);
    await sleep(100);
  }
  assert.deepEqual([await termsOf(cluster), await identitiesOf(cluster)], before);
  for (const member of cluster.members) assert.deepEqual(await keysOf(member), keys.toSorted());

  const { roundTrips, findings } = JSON.parse((await health(cluster.members, "-w", "json")).stdout);
  t.diagnostic(JSON.stringify({ roundTrips, findings }));
  const links = roundTrips as { from: string; to: string; seconds: number }[];
  const msOf = (from: string, to: string): number =>
    1_000 * (links.find((link) => link.from === from && link.to === to)?.seconds ?? 0);
  assert.ok(msOf("m1", "m2") >= 2 && msOf("m1", "m3") >= 40 && msOf("m2", "m3") >= 150);
  assert.ok(msOf("m1", "m2") < msOf("m2", "m3"));
});

test(`sites: each site cut off in turn, then the leader killed, under load (seed ${SEED}) → nothing is lost, and no member is repaired`, {
  skip,
}, async (t) => {
  const network = new ThreeSites(ROUND_TRIPS_MS);
  const untilLeaderless = (member: ClusterMember): Promise<void> =>
    poll("no leader", async () => (await member.status())?.leader === 0n, WAIT_MS);
  await runScenario(t, { network, ...DISTANT_TIMING }, async ({ cluster, load }) => {
    const before = await identitiesOf(cluster);
    for (const member of cluster.members) {
      network.toggle(member.place);
      await untilLeaderless(member);
      await load.acknowledged(20);
      network.toggle(member.place);
      await member.server.ready(WAIT_MS);
    }
    const leader = await cluster.leader();
    await leader.kill();
    await load.acknowledged(20);
    await leader.start(WAIT_MS);
    assert.deepEqual(await identitiesOf(cluster), before);
  });
});
