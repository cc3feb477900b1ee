/** A member whose state diverges from the others' is detected, quarantined and repaired. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CorruptRecord } from "#backend";
import { errors } from "#errors";
import { AlarmAction, AlarmType, emptyRangeRequest } from "#wire";
import { APPLY_SLICE_ENTRIES } from "../../../src/cluster/member/core/common/limits.ts";
import { Workload } from "./clients.ts";
import { SimulatedCluster } from "./harness.ts";
import type { Mistake } from "./mistakes.ts";
import { type ClusterNode, STORAGE_FILE, STORE } from "./node.ts";

const NAMES: Readonly<Record<string, Mistake>> = {
  "an entry is left out": "leftOut",
  "a value is another one": "wrongValue",
  "an entry is applied twice": "twice",
};

/** Writes through healthy members only: a diverged one may reply wrongly until it is detected. */
async function writes(
  cluster: SimulatedCluster,
  workload: Workload,
  { count, prefix, but }: { count: number; prefix: string; but?: ClusterNode },
): Promise<void> {
  for (let number = 0; number < count; number += 1) {
    const isSound = (node: ClusterNode) => node !== but && !node.running.isQuarantined;
    const nodes = cluster.live.filter(isSound);
    const node = nodes[number % nodes.length] as ClusterNode;
    await cluster
      .settled(workload.write(node, `${prefix}${number % 7}`, `${prefix} ${number}`))
      .catch(() => undefined);
  }
}

/** Checks that writes succeed, nothing is lost and all members agree, then closes the cluster. */
async function goesOn(cluster: SimulatedCluster, workload: Workload): Promise<void> {
  await writes(cluster, workload, { count: 20, prefix: "after" });
  await cluster.untilApplied();
  workload.check();
  await cluster.sameHash();
  await cluster.close();
}

/** The diverged member must have written a divergence report, and every report must be complete. */
async function divergenceOn(node: ClusterNode, wrong: ClusterNode): Promise<void> {
  const directory = "/data/member.etcd/member";
  const names = (await node.disk.list(directory)).filter((name) => name.startsWith("diverge-"));
  if (node === wrong) assert.ok(names.length > 0, `${node.host} wrote nothing down`);
  for (const name of names) {
    const text = (await node.disk.readFile(`${directory}/${name}`)).toString();
    const { entries } = JSON.parse(text) as { entries: unknown[] };
    assert.ok(entries.length > 0, text);
    assert.match(text, /"effects"/);
  }
}

test("state repair: the write that names a span is left out → the member is repaired, and is no fork", async () => {
  const cluster = await SimulatedCluster.start({ seed: 901, size: 3 });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  wrong.misapply("leftOut");
  await writes(cluster, workload, { count: 3, prefix: "first", but: wrong });
  await cluster.until(() => wrong.running.repairEvents.at(-1)?.kind === "healed", "the repair");
  await goesOn(cluster, workload);
});

for (const part of ["follower", "leader"] as const) {
  for (const [name, mistake] of Object.entries(NAMES)) {
    test(`state repair: on the ${part} ${name} → it is quarantined within a second and gets a peer's store; writes continue`, async () => {
      const cluster = await SimulatedCluster.start({ seed: 900, size: 3 });
      const workload = new Workload(cluster);
      const leader = await cluster.untilLeader();
      const wrong = part === "leader" ? leader : (cluster.followers()[0] as ClusterNode);
      await writes(cluster, workload, { count: 30, prefix: "before" });
      wrong.misapply(mistake);
      const sinceMs = cluster.nowMs;
      await writes(cluster, workload, { count: 3, prefix: "mark", but: wrong });
      await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
      assert.ok(cluster.nowMs - sinceMs < 1_000, `found after ${cluster.nowMs - sinceMs} ms`);
      assert.equal(
        await cluster.refusal(cluster.putOn(wrong, "x", "y")),
        errors.Corrupt,
        "it serves nobody",
      );
      assert.throws(() => cluster.read(wrong, "before1"), /corrupt cluster/);
      const others = cluster.nodes.filter((node) => node !== wrong);
      await cluster.until(
        () => others.every(({ running }) => running.alarms().some(({ isScoped }) => isScoped)),
        "the alarm",
      );
      for (const { running } of others) {
        const alarm = { memberId: wrong.id, alarm: AlarmType.CORRUPT, isScoped: true };
        assert.deepEqual(running.alarms(), [alarm]);
      }
      await writes(cluster, workload, { count: 30, prefix: "meanwhile" });
      await cluster.until(() => !wrong.running.isQuarantined, "the end of the quarantine");
      assert.ok(cluster.nowMs - sinceMs < 10_000, `healed after ${cluster.nowMs - sinceMs} ms`);
      await writes(cluster, workload, { count: 30, prefix: "after" });
      await cluster.untilApplied();
      for (const { running } of cluster.nodes) assert.deepEqual(running.alarms(), []);
      for (const node of cluster.nodes) await divergenceOn(node, wrong);
      const kinds = () => wrong.running.repairEvents.map(({ kind }) => kind);
      await cluster.until(() => kinds().at(-1) === "healed", "the journal to say so");
      assert.deepEqual(kinds().slice(-3), ["quarantined", "replaced", "healed"]);
      // The damaged store is kept, for analysis or in case the operator trusts it more.
      const kept = await wrong.disk.list("/data/member.etcd/member/store.damaged-1");
      assert.ok(kept.length > 0);
      await cluster.sameHash();
      workload.check();
      await cluster.close();
    });
  }
}

test("state repair: a member diverges repeatedly → it stays quarantined and reports a hardware fault", async () => {
  const cluster = await SimulatedCluster.start({ seed: 901, size: 3 });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  for (let round = 1; round <= 4; round += 1) {
    wrong.misapply("wrongValue");
    await writes(cluster, workload, { count: 3, prefix: `round ${round}`, but: wrong });
    await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
    if (round === 4) break;
    await cluster.until(() => !wrong.running.isQuarantined, "the end of the quarantine");
    const { repairEvents } = wrong.running;
    await cluster.until(() => repairEvents.at(-1)?.kind !== "quarantined", "the journal");
  }
  await cluster.run(60_000);
  assert.equal(wrong.running.isQuarantined, true);
  assert.equal(wrong.running.repairEvents.at(-1)?.kind, "hardware");
  await writes(cluster, workload, { count: 10, prefix: "after", but: wrong });
  const others = cluster.nodes.filter((node) => node !== wrong);
  await cluster.untilApplied(others);
  workload.check(others);
  await cluster.close();
});

// Regression: the member took an old snapshot for its replacement store and kept disarming CORRUPT.
test("state repair: a member that caught up from a snapshot diverges later → it is repaired", async () => {
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 10 };
  const cluster = await SimulatedCluster.start({ seed: 903, size: 3, settings });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  wrong.crash();
  await writes(cluster, workload, { count: 60, prefix: "without it" });
  // The log is compacted after the next commit of the store.
  await cluster.run(1_000);
  await cluster.settled(wrong.start());
  await cluster.untilApplied();
  assert.ok(cluster.snapshotsDelivered > 0, "the log alone did not do");
  wrong.misapply("wrongValue");
  await writes(cluster, workload, { count: 3, prefix: "mark", but: wrong });
  await cluster.until(() => wrong.running.isQuarantined, "the quarantine");
  const kinds = () => wrong.running.repairEvents.map(({ kind }) => kind);
  await cluster.until(() => kinds().at(-1) === "healed", "it to be healed");
  assert.deepEqual(kinds().slice(-3), ["quarantined", "replaced", "healed"]);
  await writes(cluster, workload, { count: 20, prefix: "after" });
  await cluster.untilApplied();
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

// Regression: each restart before the alarm was cleared cost another store replacement, and the
// third left the member quarantined. So did a restart before the next batch commit (seed 809).
test("state repair: a member restarts after its store was replaced, with its alarm still set → no second replacement", async () => {
  const settings = { commitInterval: { intervalMs: 60_000, operations: 10_000 } };
  const cluster = await SimulatedCluster.start({ seed: 904, size: 3, settings });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  const others = cluster.nodes.filter((node) => node !== wrong);
  await writes(cluster, workload, { count: 10, prefix: "before" });
  wrong.misapply("wrongValue");
  await writes(cluster, workload, { count: 3, prefix: "mark", but: wrong });
  await cluster.until(() => wrong.counts.storesReplaced === 1, "another store");
  for (const node of others) node.kill();
  // Without a quorum the alarm cannot be cleared, but the store's replacement is already on disk.
  await cluster.run(500);
  assert.equal(wrong.running.isQuarantined, true);
  wrong.crash();
  await cluster.startAll();
  await cluster.until(() => !wrong.running.isQuarantined, "the end of the quarantine");
  await writes(cluster, workload, { count: 10, prefix: "after" });
  await cluster.untilApplied();
  assert.equal(wrong.counts.storesReplaced, 1);
  await cluster.sameHash();
  workload.check();
  await cluster.close();
});

// Regression: it stopped at its own old alarm and fetched a store, which counted as another repair.
test("state repair: a member that was repaired rebuilds its store from the WAL → it is not quarantined", async () => {
  const cluster = await SimulatedCluster.start({ seed: 905, size: 3 });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  wrong.misapply("wrongValue");
  await writes(cluster, workload, { count: 3, prefix: "mark", but: wrong });
  await cluster.until(() => wrong.running.alarms().length > 0, "the alarm");
  // A replay looks at the alarms only between slices, so this one must last longer than a slice.
  wrong.kill();
  await writes(cluster, workload, { count: APPLY_SLICE_ENTRIES, prefix: "meanwhile" });
  await cluster.settled(wrong.start());
  await cluster.until(() => wrong.running.repairEvents.at(-1)?.kind === "healed", "the repair");
  await writes(cluster, workload, { count: 10, prefix: "healed" });
  const before = { ...wrong.counts };
  wrong.crash();
  wrong.disk.place(`${STORE}/${STORAGE_FILE}`, Buffer.alloc(0));
  await cluster.settled(wrong.start());
  assert.match(cluster.trace.last(1, /info: recovered/), /"store-index":0,/);
  await cluster.run(10_000);
  assert.deepEqual(
    [wrong.counts.quarantines, wrong.counts.storesReplaced],
    [before.quarantines, 1],
  );
  await goesOn(cluster, workload);
});

/**
 * Builds a cluster with a diverged leader. Just enough followers for a quorum are up, and report
 * another state hash; the rest need a snapshot. The leader has saved its state and the mismatches.
 */
async function contradicted(seed: number, size: 3 | 5 = 3) {
  const settings = {
    snapshotCount: 5,
    snapshotCatchUpEntries: 3,
    logSegmentBytes: 16_384,
    walsMax: 1,
  };
  const cluster = await SimulatedCluster.start({ seed, size, settings });
  const workload = new Workload(cluster);
  const wrong = await cluster.untilLeader();
  const followers = cluster.followers();
  const behind = followers.splice(followers.length / 2);
  for (const node of behind) node.crash();
  for (let round = 1; round <= 3; round += 1) {
    await writes(cluster, workload, { count: 100, prefix: "before" });
    await cluster.run(cluster.settings.commitInterval.intervalMs);
  }
  wrong.misapply("wrongValue");
  await writes(cluster, workload, { count: 1, prefix: "mark", but: wrong });
  const { unresolvedMismatches } = wrong.running.core.state.current;
  await cluster.until(
    () => unresolvedMismatches.ids.length === followers.length,
    "the unresolved mismatches",
  );
  await cluster.settled(wrong.running.core.state.current.backend.commit());
  return { cluster, workload, wrong, right: followers[0] as ClusterNode, behind };
}

/** Starts the nodes without waiting until they are ready. */
async function started(cluster: SimulatedCluster, nodes: readonly ClusterNode[]): Promise<void> {
  await cluster.settled(Promise.all(nodes.map((node) => node.start())));
}

const isStopped = ({ running }: ClusterNode): boolean =>
  running.alarms().some(({ memberId, isScoped }) => memberId === 0n && isScoped !== true);

/**
 * Follows docs/operating/one-member.md: remove untrusted members, disarm the alarm, add a member.
 */
async function operatorRemoves(
  cluster: SimulatedCluster,
  nodes: readonly ClusterNode[],
): Promise<void> {
  for (const node of nodes) {
    await cluster.remove(node.id);
    await cluster.until(() => node.wasRemoved, "the removed member to be told");
    cluster.forget(node);
  }
  const action = AlarmAction.DEACTIVATE;
  const alarm = { action, memberId: 0n, alarm: AlarmType.CORRUPT };
  await cluster.settled(cluster.retried((at) => cluster.propose(at, { kind: "alarm", alarm })));
  const guest = await cluster.join("guest", { isLearner: true });
  await cluster.promote(guest.id);
}

// Regression: after its restart, the correct member was to be sent a snapshot like the lagging one,
// although it had the leader's whole log. The leader had unresolved mismatches and sent neither, so
// nothing could commit and the operator's removal timed out.
for (const removed of ["wrong", "right"] as const) {
  test(`state repair: two of three disagree, the third needs a snapshot, all restart → the cluster recovers once the operator removes the member with the ${removed} state`, async () => {
    const made = await contradicted(905);
    const { cluster, wrong, right, behind } = made;
    await started(cluster, behind);
    await cluster.until(() => isStopped(wrong), "writes to stop");
    wrong.crash();
    right.crash();
    await started(cluster, [wrong]);
    await cluster.until(() => wrong.running.leader === wrong.id, "it to lead again");
    await started(cluster, [right]);
    await cluster.run(5_000);
    assert.equal(cluster.snapshotsDelivered, 0, "nobody knows whose state is right");
    await operatorRemoves(cluster, [made[removed]]);
    await goesOn(cluster, new Workload(cluster));
  });
}

// Regression: the remaining members had no quorum without those that needed a snapshot, and refused
// to send one because their logs showed that an earlier leader had had a different state.
test("state repair: after the diverged member is removed, the quorum depends on members that need a snapshot → they get one", async () => {
  const { cluster, workload, wrong, behind } = await contradicted(907, 5);
  await started(cluster, behind);
  await cluster.until(() => isStopped(wrong), "writes to stop");
  await cluster.run(5_000);
  assert.equal(cluster.snapshotsDelivered, 0, "nobody knows whose state is right");
  await operatorRemoves(cluster, [wrong]);
  await goesOn(cluster, workload);
});

test("state repair: the operator keeps one member of five, removing first the two that need a snapshot, then the rest → the survivor works and can add a member", async () => {
  const { cluster, wrong, behind } = await contradicted(908, 5);
  await started(cluster, behind);
  await cluster.until(() => isStopped(wrong), "writes to stop");
  const others = cluster.nodes.filter((node) => node !== wrong && !behind.includes(node));
  await operatorRemoves(cluster, [...behind, ...others]);
  await goesOn(cluster, new Workload(cluster));
});

test("member remove: no majority agrees, and the remaining members could not commit → refused, naming the members to remove first", async () => {
  const { cluster, wrong, right, behind } = await contradicted(908, 5);
  await started(cluster, behind);
  await cluster.until(() => isStopped(wrong) && isStopped(right), "writes to stop");
  for (const node of [wrong, right]) {
    await cluster.run(6_000);
    const removal = cluster.ask(node, (member, waiter) => member.cluster.remove(right.id, waiter));
    const { message } = await cluster.refusal(removal);
    const first = message.split("first remove")[1] ?? assert.fail(message);
    assert.deepEqual(first.match(/m\d/g)?.sort(), behind.map(({ host }) => host).sort());
  }
  await cluster.close();
});

// Regression: the mismatch was kept only in memory. The restarted leader sent its store to the
// lagging member, which gave the wrong state a majority over the only correct member.
test("state repair: a diverged leader restarts while the member that contradicted it is partitioned → it sends no snapshot until the operator decides", async () => {
  const { cluster, workload, wrong, right, behind } = await contradicted(906);
  for (const { host } of [wrong, ...behind]) cluster.network.cut(right.host, host);
  wrong.crash();
  await started(cluster, [wrong, ...behind]);
  await cluster.until(() => wrong.running.leader === wrong.id, "it to lead again");
  await cluster.run(20_000);
  assert.equal(cluster.snapshotsDelivered, 0);
  cluster.network.heal();
  await cluster.until(() => isStopped(right), "writes to stop");
  await operatorRemoves(cluster, [wrong]);
  await goesOn(cluster, workload);
});

// Regression: a read that hit a corrupt record inside the Ready loop stopped the driver but not the
// member, which kept acting as leader of an old term.
test("state repair: a linearizable read on the leader hits a corrupt record → it fails with Corrupt, and the member is repaired", async () => {
  const cluster = await SimulatedCluster.start({ seed: 902, size: 3 });
  const workload = new Workload(cluster);
  const leader = await cluster.untilLeader();
  await writes(cluster, workload, { count: 20, prefix: "k" });
  leader.wasMisled = true;
  const { store } = leader.running.core.state.current;
  const { range } = store;
  store.range = (...parts) => {
    store.range = range;
    void parts;
    throw new CorruptRecord("key", Buffer.alloc(17), 1, 2);
  };
  const read = new Promise<unknown>((resolve) => {
    const request = { ...emptyRangeRequest(), key: "k1" };
    leader.running.readIndex({
      done: () => resolve(leader.running.kv.range(request)),
      refused: resolve,
    });
  });
  assert.equal(await cluster.settled(read), errors.Corrupt);
  await cluster.until(
    () => leader.running.repairEvents.at(-1)?.kind === "healed",
    "the member to heal",
  );
  await goesOn(cluster, workload);
});

// Regression: a slow client still reading the old store hit the damage, so the new store was
// replaced too. After three replacements the member stayed quarantined for good.
test("state repair: corruption is reported from the store that was just replaced → the new store is kept", async () => {
  const cluster = await SimulatedCluster.start({ seed: 904, size: 3 });
  const workload = new Workload(cluster);
  await cluster.untilLeader();
  await writes(cluster, workload, { count: 20, prefix: "k" });
  const member = cluster.followers()[0] as ClusterNode;
  member.wasMisled = true;
  const { running } = member;
  const damage = new CorruptRecord("key", Buffer.alloc(17), 1, 2);
  running.reportCorruption(damage);
  assert.ok(running.isQuarantined);
  await cluster.until(() => running.repairEvents.at(-1)?.kind === "healed", "the member to heal");
  running.reportCorruption(damage);
  assert.ok(!running.isQuarantined);
  await cluster.run(10_000);
  running.reportCorruption(damage);
  assert.ok(running.isQuarantined, "nobody reads the old one any more");
  await cluster.until(() => running.repairEvents.at(-1)?.kind === "healed", "the member to heal");
  await goesOn(cluster, workload);
});

/** Makes the member, like etcd, neither send, compare nor keep state hashes until it restarts. */
function actAsEtcd({ running }: ClusterNode): void {
  const consistency = running.core.consistency;
  consistency.report = () => undefined;
  consistency.entryDigest = () => undefined;
  consistency.entry = () => undefined;
  consistency.tick = () => undefined;
  running.core.state.current.chain.isKnown = false;
}

// Regression: the new leader logged a made-up digest, which differed from that of the only member
// that knew the right one. The etcd member could not break the tie, so writes stopped needlessly.
test("state digest: a member whose snapshot came from etcd leads, the member that knows the digest restarts, and etcd stops → writes continue and digests agree", async () => {
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 10 };
  const cluster = await SimulatedCluster.start({ seed: 909, size: 3, settings });
  const workload = new Workload(cluster);
  const etcd = await cluster.untilLeader();
  const [knowing, late] = cluster.followers() as [ClusterNode, ClusterNode];
  actAsEtcd(etcd);
  late.crash();
  await writes(cluster, workload, { count: 60, prefix: "without it" });
  // The log is compacted after the next commit of the store.
  await cluster.run(1_000);
  await cluster.settled(late.start());
  await cluster.untilApplied();
  assert.equal(late.running.stateDigest, undefined, "its store came with none");
  etcd.running.cluster.moveLeader(late.id, { done: () => undefined, refused: assert.fail });
  await cluster.until(() => cluster.leader() === late, "it to lead");
  knowing.crash();
  await writes(cluster, workload, { count: 10, prefix: "meanwhile" });
  await cluster.run(5_000);
  await cluster.settled(knowing.start());
  await cluster.untilApplied();
  etcd.crash();
  await cluster.run(5_000);
  await writes(cluster, workload, { count: 10, prefix: "without etcd" });
  for (const { running } of cluster.live) assert.deepEqual(running.alarms(), []);
  await cluster.settled(etcd.start());
  await cluster.until(
    () => late.running.stateDigest !== undefined,
    "the leader to know its digest",
  );
  await writes(cluster, workload, { count: 1, prefix: "stamped" });
  await cluster.untilApplied();
  const [first, ...others] = cluster.live.map(({ running }) => running.stateDigest);
  for (const other of others) assert.deepEqual(other, first);
  await goesOn(cluster, workload);
});

/** Regression: the put got an error that no client knows, and the member add got no response. */
test("state repair: puts and a member add are pending on a member whose store is being replaced → they end promptly, with success or etcd's timeout error", async () => {
  const settings = { strictReconfig: false };
  const cluster = await SimulatedCluster.start({ seed: 950, size: 3, settings });
  const leader = await cluster.untilLeader();
  const wrong = cluster.followers()[0] as ClusterNode;
  wrong.misapply("wrongValue");
  await cluster.settled(cluster.putOn(leader, "mark", "x"));
  const outcomes = new Set<string>();
  const asked: Promise<unknown>[] = [];
  const note = (answer: Promise<unknown>): void => {
    const noted = answer.then(
      () => outcomes.add("done"),
      (error: Error) => outcomes.add(error.message),
    );
    asked.push(noted);
  };
  for (let at = 0; !wrong.running.core.stateRepair.needsStore; at += 1) {
    note(cluster.putOn(wrong, `k${at}`, "v"));
    await cluster.run(0.2);
  }
  const sinceMs = cluster.nowMs;
  note(
    cluster.ask(wrong, (member, waiter) => member.cluster.add(["http://new:2380"], true, waiter)),
  );
  await cluster.settled(Promise.all(asked));
  assert.ok(cluster.nowMs - sinceMs < 2_000, `${cluster.nowMs - sinceMs} ms`);
  assert.deepEqual([...outcomes], ["done", "etcdserver: request timed out"]);
  await cluster.close();
});

test("state repair: the leader resigns meanwhile → the quarantined member does not succeed it", async (t) => {
  for (const at of [0, 1]) {
    const cluster = await SimulatedCluster.start({ seed: 901, size: 3 });
    const { core } = (await cluster.untilLeader()).running;
    const [wrong, right] = [at, 1 - at].map((one) => cluster.followers()[one]);
    wrong.misapply("wrongValue");
    await writes(cluster, new Workload(cluster), { count: 1, prefix: "mark", but: wrong });
    await cluster.until(() => core.state.current.alarmSet.scoped.length > 0, "the quarantine");
    const move = t.mock.method(core.cluster, "moveLeader");
    await cluster.settled(core.cluster.tryTransferLeadership());
    assert.equal(move.mock.calls[0].arguments[0], right.id);
    await cluster.close();
  }
});
