/** Simulated clusters at three sites. Times are simulated, and so exact. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { SimulatedCluster } from "./harness.ts";
import type { SiteRoundTrips } from "./sites.ts";

const STEADY_SECONDS = randomRuns(10, 600);
const ELECTION_MS = 2_000;

/** Host m1 leads. */
async function startAtSites(siteRoundTripsMs: SiteRoundTrips, seed = 1): Promise<SimulatedCluster> {
  const settings = { heartbeatMs: 200, electionTimeoutMs: ELECTION_MS };
  const options = { seed, size: 3, settings, siteRoundTripsMs, diskDelayMaxMs: 0 };
  const cluster = await SimulatedCluster.start(options);
  const { id } = cluster.node(1);
  await cluster.settled(
    cluster.ask<void>(await cluster.untilLeader(), (member, waiter) =>
      member.cluster.moveLeader(id, waiter),
    ),
  );
  await cluster.run(ELECTION_MS);
  return cluster;
}

async function msOf(cluster: SimulatedCluster, request: Promise<unknown>): Promise<number> {
  const startMs = cluster.nowMs;
  await cluster.settled(request);
  return cluster.nowMs - startMs;
}

test("sites: a put at the leader → one round trip to the nearer follower, whichever that is", async () => {
  for (const roundTripsMs of [
    [2, 150, 150],
    [150, 2, 150],
  ] as const) {
    const cluster = await startAtSites(roundTripsMs);
    for (let put = 0; put < 5; put += 1) {
      const tookMs = await msOf(cluster, cluster.putOn(cluster.node(1), "key", "value"));
      assert.ok(tookMs >= 2 && tookMs < 3.5, `${tookMs} ms`);
      await cluster.run(500);
    }
    cluster.abandon();
  }
});

test("sites: a read that arrives during another's round → one round trip as well", async () => {
  const cluster = await startAtSites([150, 150, 150]);
  const first = cluster.getOn(cluster.node(1), "key");
  await cluster.run(10);
  const tookMs = await msOf(cluster, cluster.getOn(cluster.node(1), "key"));
  assert.ok(tookMs >= 150 && tookMs < 170, `${tookMs} ms`);
  await first;
  cluster.abandon();
});

test("sites: the leader's process dies → the next term has a leader, after two round trips", async () => {
  for (let seed = 1; seed <= 3; seed += 1) {
    const cluster = await startAtSites([150, 150, 150], seed);
    const old = cluster.node(1);
    const { raftTerm } = old.running;
    const killedAtMs = cluster.nowMs;
    old.kill();
    await cluster.until(() => cluster.leader() !== undefined, "a leader");
    assert.equal(cluster.leader()?.running.raftTerm, raftTerm + 1);
    // The others take half a round trip to notice, and each phase of the election takes one.
    assert.ok(cluster.nowMs - killedAtMs < 3 * 150, `${cluster.nowMs - killedAtMs} ms`);
    cluster.abandon();
  }
});

test(`sites: ${STEADY_SECONDS} s of writes at round trips of 2, 40 and 150 ms → no campaign`, async () => {
  const cluster = await startAtSites([40, 150, 2]);
  const campaigns = [...cluster.campaigns];
  for (let second = 0; second < STEADY_SECONDS; second += 1) {
    const put = cluster.putOn(cluster.node(1 + (second % 3)), "key", String(second));
    await cluster.run(1_000);
    await put;
  }
  assert.deepEqual([...cluster.campaigns], campaigns);
  cluster.abandon();
});
