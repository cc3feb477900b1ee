/** A member whose whole disk was rolled back is detected, kept out of Raft, and replaced. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { feed } from "../../support/harness/feed.ts";
import { Workload } from "./clients.ts";
import { keepDataOf } from "./disaster.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const RUNS = Number(process.env["ROLLBACK_RUNS"] ?? 3);

async function writes(cluster: SimulatedCluster, workload: Workload, count: number): Promise<void> {
  for (let number = 0; number < count; number += 1) {
    const live = cluster.live.filter(({ running }) => !running.isQuarantined);
    const node = live[number % live.length] as ClusterNode;
    await cluster.settled(workload.write(node, `k${number % 7}`, `${number}`)).catch(() => 0);
  }
}

/** Waits until the node is a voter under a new ID, and checks that its old ID is gone. */
async function recovered(
  cluster: SimulatedCluster,
  node: ClusterNode,
  oldId: bigint,
): Promise<void> {
  await cluster.until(() => {
    const leader = cluster.leader();
    if (leader === undefined || node.member === undefined || node.member.id === oldId) return false;
    const row = leader.running.members().find(({ id }) => id === node.member?.id);
    return row !== undefined && !row.isLearner && leader.running.alarms().length === 0;
  }, "the member to be back as a voter");
  assert.ok(cluster.live.every(({ running }) => running.members().every(({ id }) => id !== oldId)));
}

for (let seed = 1; seed <= RUNS; seed += 1) {
  test(`disk rollback: a follower, under the same leader → detected within a second, and a voter again within 10 s, seed ${seed}`, async () => {
    const cluster = await SimulatedCluster.start({ seed, size: 3 });
    const workload = new Workload(cluster);
    const leader = await cluster.untilLeader();
    const old = cluster.followers()[0] as ClusterNode;
    await writes(cluster, workload, 10);
    const image = old.image();
    await writes(cluster, workload, 30);
    await cluster.run(1_000);
    const { id } = old;
    old.crash();
    await writes(cluster, workload, 5);
    old.putBack(image);
    const atMs = cluster.nowMs;
    await cluster.settled(old.start());
    await cluster.until(() => old.member?.rollbackEvidence !== undefined, "the finding");
    assert.ok(cluster.nowMs - atMs < 1_000, `found after ${cluster.nowMs - atMs} ms`);
    assert.match(
      old.running.rollbackEvidence ?? "",
      /acknowledged index \d+, but its log ends at \d+/,
    );
    await recovered(cluster, old, id);
    assert.ok(cluster.nowMs - atMs < 10_000, `back after ${cluster.nowMs - atMs} ms`);
    assert.equal(cluster.leader(), leader);
    await writes(cluster, workload, 10);
    await cluster.untilApplied();
    await cluster.sameHash();
    workload.check();
    await cluster.close();
  });
}

for (let seed = 1; seed <= RUNS; seed += 1) {
  for (const restart of ["the leader", "everyone"] as const) {
    test(`disk rollback: a follower, with ${restart} restarted meanwhile → still detected, seed ${seed}`, async () => {
      const cluster = await SimulatedCluster.start({ seed: 100 + seed, size: 3 });
      const workload = new Workload(cluster);
      const leader = await cluster.untilLeader();
      const old = cluster.followers()[0] as ClusterNode;
      await writes(cluster, workload, 10);
      const image = old.image();
      await writes(cluster, workload, 30);
      await cluster.run(1_100);
      const { id } = old;
      old.crash();
      old.putBack(image);
      const others = cluster.nodes.filter((node) => node !== old);
      for (const node of restart === "everyone" ? others : [leader]) {
        if (cluster.prng.chance(0.5)) node.crash();
        else node.kill();
      }
      for (const node of cluster.nodes) if (!node.isRunning) await cluster.settled(node.start());
      await recovered(cluster, old, id);
      await writes(cluster, workload, 10);
      await cluster.untilApplied();
      await cluster.sameHash();
      workload.check();
      await cluster.close();
    });
  }

  test(`disk rollback: the leader dies, the up-to-date follower rolls back, and the third member lags → no write is lost, seed ${seed}`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 200 + seed, size: 3 });
    const workload = new Workload(cluster);
    const leader = await cluster.untilLeader();
    const [old, third] = cluster.followers() as [ClusterNode, ClusterNode];
    await writes(cluster, workload, 10);
    const image = old.image();
    // The third member learns how far the others' logs reach, but does not get all the entries.
    cluster.network.setConditions(leader.host, third.host, { lossRate: 0.7 });
    await writes(cluster, workload, 20);
    await cluster.run(300);
    const { id } = old;
    leader.crash();
    old.crash();
    old.putBack(image);
    cluster.network.heal();
    await cluster.settled(old.start());
    await cluster.run(5_000);
    // The two followers must not elect a leader: one has lost entries that it acknowledged.
    assert.match(old.running.rollbackEvidence ?? "", /its/);
    assert.equal(cluster.leader(), undefined);
    await cluster.settled(leader.start());
    await recovered(cluster, old, id);
    await writes(cluster, workload, 10);
    await cluster.untilApplied();
    await cluster.sameHash();
    workload.check();
    await cluster.close();
  });
}

test("disk rollback: the leader of five → another member leads, and the old leader is detected and replaced", async () => {
  const cluster = await SimulatedCluster.start({ seed: 400, size: 5 });
  const workload = new Workload(cluster);
  const leader = await cluster.untilLeader();
  await writes(cluster, workload, 10);
  const image = leader.image();
  await writes(cluster, workload, 20);
  await cluster.run(1_100);
  const { id } = leader;
  leader.crash();
  leader.putBack(image);
  await cluster.settled(leader.start());
  await cluster.until(() => leader.member?.rollbackEvidence !== undefined, "the finding");
  await recovered(cluster, leader, id);
  await writes(cluster, workload, 10);
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

test("disk rollback: the member is killed at a random point of its recovery → the recovery still completes", async () => {
  const cluster = await SimulatedCluster.start({ seed: 401, size: 3 });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const old = cluster.followers()[0] as ClusterNode;
  for (let round = 0; round < 8; round += 1) {
    await writes(cluster, workload, 3);
    const { id } = old;
    const image = old.image();
    await writes(cluster, workload, 5);
    await cluster.run(1_100);
    old.crash();
    old.putBack(image);
    await cluster.settled(old.start());
    await cluster.run(cluster.prng.below(2_500));
    if (cluster.prng.chance(0.5)) old.crash();
    else old.kill();
    const leader = cluster.leader();
    if (leader !== undefined && round % 2 === 1) leader.kill();
    await cluster.run(cluster.prng.below(100));
    for (const node of cluster.nodes) if (!node.isRunning) await cluster.settled(node.start());
    await recovered(cluster, old, id);
  }
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

// Regression: only the lost disk named the first ID, so that ID's alarm was never cleared.
test("disk rollback: the replacement is wiped before it has cleared the alarm → no alarm stays", async () => {
  const cluster = await SimulatedCluster.start({ seed: 403, size: 3 });
  const workload = new Workload(cluster);
  const { running: leader } = await cluster.untilLeader();
  const old = cluster.followers()[0] as ClusterNode;
  const { id } = old;
  const image = old.image();
  await writes(cluster, workload, 10);
  await cluster.run(1_100);
  old.putBack(image);
  await cluster.settled(old.start());
  const isBack = () =>
    leader.members().filter((row) => row.id !== id && !row.isLearner && row.name).length === 3;
  await cluster.until(isBack, "its promotion");
  const secondId = old.id;
  old.crash();
  old.wipe();
  await cluster.run(1_100);
  assert.deepEqual(
    leader.alarms().map(({ memberId }) => memberId),
    [id],
  );
  await cluster.settled(old.start());
  await recovered(cluster, old, secondId);
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

// Regression: a former learner promoted itself once it had caught up, which made four voters.
for (const isInterrupted of [false, true]) {
  const leaderDies = isInterrupted ? ", and the leader dies when it has removed it" : "";
  test(`disk rollback: a learner${leaderDies} → it rejoins as a learner, without an alarm`, async () => {
    const cluster = await SimulatedCluster.start({ seed: 402, size: 3 });
    const workload = new Workload(cluster);
    await cluster.untilLeader();
    // Changes of the membership are refused until the members have been connected for a while.
    await cluster.run(6_000);
    const old = await cluster.join("guest", { isLearner: true });
    await cluster.untilApplied();
    const { id } = old;
    const image = old.image();
    await writes(cluster, workload, 10);
    await cluster.run(1_100);
    old.putBack(image);
    await cluster.settled(old.start());
    const rows = () => cluster.leader()?.running.members() ?? [];
    if (isInterrupted) {
      await cluster.until(() => rows().length === 3, "its removal");
      const leader = cluster.leader() as ClusterNode;
      leader.crash();
      await cluster.untilLeader(leader);
      await cluster.settled(leader.start());
    }
    const isBack = () => old.member?.repairEvents.at(-1)?.done.startsWith("rejoined as learner");
    await cluster.until(() => isBack() === true, "the learner to be back");
    assert.equal(old.member.repairEvents.at(-1).kind, "rejoined");
    await cluster.untilApplied();
    assert.notEqual(old.id, id);
    const learners = rows().filter(({ isLearner }) => isLearner);
    assert.deepEqual([rows().length, learners.map((row) => row.id)], [4, [old.id]]);
    assert.deepEqual(old.running.alarms(), []);
    workload.check();
    await cluster.close();
  });
}

test("disk rollback: a voter's disk predates its promotion, and the leader dies after removing it → it rejoins as a voter", async () => {
  const cluster = await SimulatedCluster.start({ seed: 403, size: 3 });
  const workload = new Workload(cluster);
  await cluster.run(7_000);
  const old = await cluster.join("guest", { isLearner: true });
  await cluster.untilApplied();
  await cluster.run(1_100);
  const { id } = old;
  const image = old.image();
  await cluster.promote(id);
  await writes(cluster, workload, 10);
  await cluster.run(1_100);
  old.putBack(image);
  await cluster.settled(old.start());
  const leader = cluster.leader() as ClusterNode;
  // This leader never proposes adding the member's new ID, so the member must ask again later.
  leader.running.core.cluster.changes.add = () => undefined;
  await cluster.until(() => leader.running.members().length === 3, "its removal");
  for (const node of [leader, old]) node.crash();
  await cluster.untilLeader(leader);
  for (const node of [leader, old]) await cluster.settled(node.start());
  await recovered(cluster, old, id);
  await cluster.close();
});

/** Two members write while the third is down; then the leader dies and its follower rolls back. */
async function forgetful(
  seed: number,
  options: { readonly strict?: boolean; readonly witness?: boolean },
): Promise<{
  cluster: SimulatedCluster;
  workload: Workload;
  leader: ClusterNode;
  old: ClusterNode;
  third: ClusterNode;
}> {
  const rollbackProtection = options.strict === true ? "strict" : "detect";
  const cluster = new SimulatedCluster({ seed, size: 3, settings: { rollbackProtection } });
  if (options.witness === true)
    for (const node of cluster.nodes) node.witnessDirectory = "/witness";
  await cluster.startAll();
  const workload = new Workload(cluster);
  const leader = await cluster.untilLeader();
  const [old, third] = cluster.followers() as [ClusterNode, ClusterNode];
  await writes(cluster, workload, 10);
  const image = old.image();
  third.crash();
  await writes(cluster, workload, 20);
  await cluster.run(2_100);
  leader.crash();
  old.putBack(image);
  await cluster.settled(old.start());
  await cluster.settled(third.start());
  return { cluster, workload, leader, old, third };
}

test("disk rollback: no live peer can detect it, but a witness file on another volume does → no leader until the old one returns, and nothing is lost", async () => {
  const { cluster, workload, leader, old } = await forgetful(300, { witness: true });
  await cluster.run(5_000);
  assert.match(old.running.rollbackEvidence ?? "", /its/);
  assert.equal(cluster.leader(), undefined);
  const { id } = old;
  await cluster.settled(leader.start());
  await recovered(cluster, old, id);
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

test("disk rollback: --rollback-protection=strict, and no live peer can detect the rollback → no leader until the old one returns, the log says why, and nothing is lost", async () => {
  const { cluster, workload, leader, old } = await forgetful(301, { strict: true });
  await cluster.run(15_000);
  assert.equal(cluster.leader(), undefined);
  assert.match(
    cluster.trace.last(200),
    /does not start an election until its disk is confirmed current by m\d/,
  );
  const { id } = old;
  await cluster.settled(leader.start());
  await recovered(cluster, old, id);
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

test("disk rollback: --rollback-protection=strict, all members restart gracefully or after a power loss → prompt recovery, no false detection", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  const cluster = await SimulatedCluster.start({ seed: 302, size: 3, settings });
  const workload = new Workload(cluster);
  await writes(cluster, workload, 10);
  for (const node of [...cluster.live]) await cluster.settled(node.stop());
  await cluster.startAll();
  await writes(cluster, workload, 10);
  for (const node of [...cluster.live]) node.crash();
  const atMs = cluster.nowMs;
  await cluster.startAll();
  assert.ok(cluster.nowMs - atMs < 3_000, `${cluster.nowMs - atMs} ms`);
  await cluster.untilApplied();
  workload.check();
  await cluster.close();
});

// Regression (seed 6147): it waited for a peer's handshake after every restart.
test("disk rollback: --rollback-protection=strict, a single member restarts → it leads at once", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  const cluster = await SimulatedCluster.start({ seed: 305, size: 1, settings });
  await cluster.put("a", "1");
  for (const node of [...cluster.live]) node.crash();
  const atMs = cluster.nowMs;
  await cluster.startAll();
  await cluster.put("b", "2");
  assert.ok(cluster.nowMs - atMs < 1_000, `${cluster.nowMs - atMs} ms`);
  assert.equal(cluster.read(await cluster.untilLeader(), "a"), "1");
  await cluster.close();
});

/**
 * Regression: two lagging members waited for a peer that they did not know had been removed, and
 * the others waited for their votes.
 */
test("disk rollback: --rollback-protection=strict, a member is removed while two are down, then all restart → a leader is elected and writes succeed", async () => {
  const settings = { rollbackProtection: "strict", strictReconfig: false } as const;
  const cluster = await SimulatedCluster.start({ seed: 304, size: 5, settings });
  const leader = await cluster.untilLeader();
  await cluster.put("a", "1");
  await cluster.run(1_000);
  const [removed, ...others] = cluster.followers() as [ClusterNode, ...ClusterNode[]];
  for (const node of others.slice(0, 2)) node.crash();
  await cluster.settled(
    cluster.ask(leader, (member, waiter) => member.cluster.remove(removed.id, waiter)),
  );
  cluster.forget(removed);
  for (const node of [...cluster.live]) node.crash();
  await cluster.startAll();
  await cluster.put("a", "2");
  await cluster.untilApplied();
  await cluster.sameHash();
  await cluster.close();
});

/**
 * Regression: the restarted member's Raft timers stood still until all peers had ruled out a disk
 * rollback. So its leader lease never expired, and it withheld the vote that the others needed.
 */
test("disk rollback: --rollback-protection=strict, one of five is down, one has restarted, and the leader crashes → another member leads", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  const cluster = await SimulatedCluster.start({ seed: 305, size: 5, settings });
  const leader = await cluster.untilLeader();
  const [down, restarted] = cluster.followers() as [ClusterNode, ClusterNode];
  down.crash();
  restarted.crash();
  await cluster.settled(restarted.start());
  await cluster.until(() => restarted.running.leader === leader.id, "it to follow");
  await cluster.run(1_000);
  leader.crash();
  await cluster.untilLeader(leader);
  await cluster.put("a", "1");
  await cluster.close();
});

/**
 * Regression: the leader's disk lost writes that only one follower had. Before anyone detected
 * that, it voted for the third member, which lacked them too. The writes were lost, and the member
 * that had them was replaced.
 */
test("disk rollback: --rollback-protection=strict, the leader loses its last writes → they survive on the follower that has them", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  for (const seed of [308, 309, 310, 311]) {
    const cluster = await SimulatedCluster.start({ seed, size: 3, settings });
    const leader = await cluster.untilLeader();
    const [first, second] = cluster.followers() as [ClusterNode, ClusterNode];
    await cluster.settled(cluster.putOn(leader, "a", "1"));
    await cluster.run(1_000);
    const image = leader.image();
    cluster.network.setConditions(leader.host, second.host, { lossRate: 1 });
    await cluster.settled(cluster.putOn(leader, "a", "2"));
    leader.crash();
    leader.putBack(image);
    cluster.network.resetConditions(leader.host, second.host);
    await cluster.settled(leader.start());
    await cluster.untilLeader();
    assert.equal(await cluster.get("a"), "2", `seed ${seed}`);
    assert.equal(first.running.rollbackEvidence, undefined);
    await cluster.close();
  }
});

/** Regression: the only member allowed to campaign lacked the last entry, so nobody was elected. */
test("disk rollback: --rollback-protection=strict, one of five is down, the leader crashes, and only two restarted members have the last write → one of them leads", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  const cluster = await SimulatedCluster.start({ seed: 306, size: 5, settings });
  const leader = await cluster.untilLeader();
  const [down, behind, ...restarted] = cluster.followers() as [ClusterNode, ...ClusterNode[]];
  down.crash();
  for (const node of restarted) {
    node.crash();
    await cluster.settled(node.start());
    await cluster.until(() => node.running.leader === leader.id, "it to follow");
  }
  cluster.network.setConditions(leader.host, (behind as ClusterNode).host, { lossRate: 1 });
  await cluster.settled(cluster.putOn(leader, "a", "1"));
  leader.crash();
  await cluster.untilLeader(leader);
  assert.equal(await cluster.get("a"), "1");
  await cluster.close();
});

/** Regression: no member took over, as each waited for the down member to rule out a rollback. */
test("disk rollback: --rollback-protection=strict, one of five is down, and the rest restart in turn, the leader last → it transfers leadership (FR-13)", async () => {
  const settings = { rollbackProtection: "strict" } as const;
  const cluster = await SimulatedCluster.start({ seed: 307, size: 5, settings });
  const leader = await cluster.untilLeader();
  const [down, ...others] = cluster.followers() as [ClusterNode, ...ClusterNode[]];
  down.crash();
  for (const node of others) {
    await cluster.settled(node.stop());
    await cluster.settled(node.start());
    await cluster.until(() => node.running.leader === leader.id, "it to follow");
  }
  await cluster.run(1_000);
  const atMs = cluster.nowMs;
  const stopped = leader.stop();
  await cluster.untilLeader(leader);
  assert.ok(cluster.nowMs - atMs < 300, `after ${cluster.nowMs - atMs} ms`);
  await cluster.settled(stopped);
  await cluster.close();
});

test("disk rollback: the operator accepts the loss, then the old leader returns → it keeps its writes until those are discarded too", async () => {
  const { cluster, leader, old, third } = await forgetful(303, { witness: true });
  await cluster.until(() => old.running.rollbackEvidence !== undefined, "the finding");
  const id = cluster.bootstrapId(leader);
  // The operator accepts the data loss, so from here on the members' timelines may differ.
  cluster.invariants.check = () => undefined;
  cluster.forget(third);
  await cluster.settled(old.stop());
  await cluster.settled(old.start({ forceNewCluster: true }));
  await cluster.put("new", "history");
  await cluster.settled(leader.start());
  const isReported = () => old.running.faults().some(({ state }) => state === "history-fork");
  await cluster.until(isReported, "the report");
  await cluster.run(10_000);
  assert.equal(leader.id, id, "consent on another member does not extend to this one's writes");
  await keepDataOf(cluster, [old]);
  await recovered(cluster, leader, id);
  await cluster.untilApplied();
  await cluster.sameHash();
  assert.equal(await cluster.get("new"), "history");
  cluster.abandon();
});

const HISTORIES = Number(process.env["ROLLBACK_HISTORIES"] ?? 3);
const CHILD = join(import.meta.dirname, "disk-rollback-process.ts");

test(`disk rollback: ${HISTORIES} random runs with clients, crashes and partitions → no acknowledged write is lost`, async (t) => {
  const seeds = Array.from({ length: HISTORIES }, (_, at) => String(1_001 + at));
  const outcomes = await feed({ program: CHILD, args: [] }, seeds);
  let putBack = 0;
  for (const seed of seeds) {
    const outcome = outcomes.get(seed) ?? "never begun";
    assert.match(outcome, /^\d+ disks put back$/, `seed ${seed}`);
    putBack += Number.parseInt(outcome, 10);
  }
  t.diagnostic(`${putBack} disks put back`);
  assert.ok(putBack >= HISTORIES);
});

test("--rollback-protection=strict: one of three is removed while another is down, and both others restart → they elect a leader", async () => {
  const settings = { rollbackProtection: "strict", strictReconfig: false } as const;
  const cluster = await SimulatedCluster.start({ seed: 931, size: 3, settings });
  const leader = await cluster.untilLeader();
  await cluster.run(1_000);
  const [removed, unaware] = cluster.followers();
  unaware.crash();
  await cluster.settled(
    cluster.ask(leader, (member, waiter) => member.cluster.remove(removed.id, waiter)),
  );
  cluster.forget(removed);
  for (const node of [...cluster.live]) node.crash();
  await cluster.settled(Promise.all([leader.start(), unaware.start()]));
  assert.equal((await cluster.untilLeader()).host, leader.host);
  await cluster.put("key", "v");
  await cluster.close();
});

for (const moment of ["before", "after"]) {
  test(`--rollback-protection=strict: the leader is rolled back to ${moment} a removal, and its peer has not applied the next promotion → no write is lost`, async () => {
    const settings = { rollbackProtection: "strict", strictReconfig: false } as const;
    const cluster = await SimulatedCluster.start({ seed: 1, size: 3, settings });
    const leader = await cluster.untilLeader();
    const [behind, removed] = cluster.followers();
    const promoted = await cluster.join("m4", { isLearner: true });
    await cluster.untilReady([promoted]);
    await cluster.run(3_000);
    // Both changes fall between two heartbeats, which would tell `behind` of the leader's progress.
    const { raft } = behind.running.core;
    const heard = raft.leaderMessages;
    await cluster.until(() => raft.leaderMessages > heard, "a heartbeat");
    await cluster.run(2);
    let image = leader.image();
    await cluster.settled(
      cluster.ask(leader, (member, waiter) => member.cluster.remove(removed.id, waiter)),
    );
    cluster.forget(removed);
    await cluster.until(() => behind.running.members().length === 3, "the removal");
    if (moment === "after") image = leader.image();
    const { lastIndex } = raft;
    const promotion = cluster.ask(leader, (member, waiter) =>
      member.cluster.promote(promoted.id, waiter),
    );
    await cluster.until(() => raft.lastIndex > lastIndex, "the promotion's entry");
    cluster.network.cutOneWay(leader.host, behind.host);
    cluster.network.cut(behind.host, promoted.host);
    await cluster.settled(promotion);
    await cluster.settled(cluster.putOn(leader, "last", "v"));
    await cluster.run(2_000);
    promoted.kill();
    leader.putBack(image);
    cluster.network.heal();
    await cluster.settled(leader.start());
    await cluster.run(15_000);
    assert.equal(cluster.leader()?.host, undefined);
    await cluster.settled(promoted.start());
    await cluster.until(() => cluster.read(behind, "last") === "v", "the last write");
    cluster.abandon();
  });
}

test("--rollback-protection=strict: all restart, and the longest log has the lowest term → a leader is elected", async () => {
  const settings = { rollbackProtection: "strict", preVote: false } as const;
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3, settings });
  const leader = await cluster.untilLeader();
  const [one, other] = cluster.followers();
  await cluster.run(1_000);
  for (const node of [one, other]) cluster.network.cut(leader.host, node.host);
  cluster.network.cut(one.host, other.host);
  const { term, lastIndex } = leader.running.core.raft;
  const put = assert.rejects(cluster.putOn(leader, "uncommitted", "v"), { name: "ProcessGone" });
  await cluster.run(200);
  assert.ok(leader.running.core.raft.lastIndex > lastIndex);
  leader.kill();
  await put;
  await cluster.until(() => one.running.core.raft.term > term + 1, "elections without a winner");
  for (const node of [one, other]) node.kill();
  cluster.network.heal();
  await cluster.settled(Promise.all(cluster.nodes.map((node) => node.start())));
  await cluster.untilLeader();
  await cluster.put("key", "v");
  await cluster.close();
});
