/** Faults at chosen moments of a fleet's first start. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { SimulatedCluster } from "../cluster/harness.ts";
import { SimulatedHost } from "./sim-host.ts";
import { startThreeHosts } from "./sim-three-hosts.ts";

function untilIn(cluster: SimulatedCluster) {
  return async (what: string, isDone: () => boolean): Promise<void> => {
    for (const endMs = cluster.nowMs + 60_000; !isDone(); await cluster.run(1))
      assert.ok(cluster.nowMs < endMs, what);
  };
}

// Regression: the candidate had not stored its first address, so its voters took it for a clone.
test("bootstrap: the candidate crashes as soon as it has votes, and returns at a new address → a cluster is created", async (t) => {
  const { cluster, hosts } = startThreeHosts(1);
  t.after(() => cluster.abandon());
  const until = untilIn(cluster);
  const [candidate, ...voters] = hosts;
  await until("the candidate is empty", () => candidate.agent?.report().hasData === false);
  const { diskMsMax } = candidate;
  candidate.diskMsMax = 3_600_000;
  await until("the votes", () => voters.every(({ agent }) => agent?.report().pledge !== undefined));
  candidate.crash();
  candidate.move();
  candidate.diskMsMax = diskMsMax;
  candidate.start();
  await until("a leader", () => cluster.leader() !== undefined);
});

/** The third host is down, and a clone of the empty candidate has run beside the other two. */
async function startWithClone(t: TestContext) {
  const world = startThreeHosts(1);
  const { cluster } = world;
  t.after(() => cluster.abandon());
  const until = untilIn(cluster);
  const [candidate, second, third] = world.hosts;
  third.crash();
  await until("the candidate is empty", () => candidate.agent?.report().hasData === false);
  const clone = new SimulatedHost(world, "h4", "z");
  (world.hosts as SimulatedHost[]).push(clone);
  clone.hostId = candidate.hostId;
  clone.node.putBack(candidate.node.image());
  clone.start();
  await cluster.run(15_000);
  return { world, cluster, until, candidate, second, third, clone };
}

test("bootstrap: a clone has a vote when its original returns → a cluster is created", async (t) => {
  const { world, cluster, until, candidate, second, third, clone } = await startWithClone(t);
  // The candidate's DNS record vanishes while it is down, and the second host's disk hangs.
  world.srvRecords = () => world.hosts.flatMap(({ agent, node }) => (agent ? node.peerUrls : []));
  const { diskMsMax } = second;
  second.diskMsMax = 3_600_000;
  candidate.crash();
  third.start();
  const ticket = () => clone.agent?.report().ticket;
  await until("a vote for the clone", () => third.agent?.report().pledge === ticket());
  assert.notEqual(second.agent?.report().pledge, ticket());
  second.crash();
  candidate.start();
  await cluster.run(5_000);
  second.diskMsMax = diskMsMax;
  second.start();
  await until("a leader", () => cluster.leader() !== undefined);
});

test("bootstrap: the candidate creates the cluster and crashes beside a clone of its disk → no second cluster", async (t) => {
  const { cluster, until, candidate, second, third, clone } = await startWithClone(t);
  third.start();
  await until("the cluster", () => candidate.agent?.report().member !== undefined);
  const id = candidate.agent?.report().cluster?.id;
  candidate.crash();
  await cluster.run(30_000);
  const others = [second, third, clone];
  assert.deepEqual(
    others.map(({ agent }) => agent?.report().hasData),
    [false, false, false],
  );
  candidate.start();
  await until("the others enter it", () =>
    others.every(({ agent }) => agent?.report().cluster?.id === id),
  );
});

test("bootstrap: a majority of the hosts boots without its volumes → no empty cluster, and they name the third", async (t) => {
  const world = startThreeHosts(1);
  const { cluster, hosts } = world;
  t.after(() => cluster.abandon());
  const [first, second] = hosts;
  await untilIn(cluster)("three members", () => hosts.every(({ node }) => node.member));
  for (const host of hosts) host.crash();
  Object.assign(world.settings, { bootstrapExpect: 2 });
  for (const host of [first, second]) {
    host.node.wipe();
    host.start();
  }
  await cluster.run(60_000);
  assert.equal(cluster.leader(), undefined);
  assert.match(first.agent?.report().note ?? "", /does not respond and may already have a cluster/);
});
