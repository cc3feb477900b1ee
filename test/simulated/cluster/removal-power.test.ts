import assert from "node:assert/strict";
import { test } from "node:test";
import type { MembershipChange } from "#member";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

// As in etcd, a new commit index is normally persisted with the next entries. With two voters that
// was not enough: the removed member exited, and the other came back from a power loss unaware of
// the removal and could not win an election alone (found by simulation seed 500021).

interface Removal {
  readonly removed: "follower" | "leader";
  /** Which member loses power. */
  readonly fails: "leader" | "follower" | "both";
  /** Simulation steps between the request and the power loss. */
  readonly moment: number;
}

/** A removal must finish well within this many steps. */
const MOMENTS_MAX = 200;
/** Each moment takes a cluster of its own. */
const STRIDE = IS_LONG ? 1 : 5;

/**
 * Removes one of two voters and cuts power at the given step. As an operator would, it shuts the
 * removed member down for good once the removal is acknowledged. Returns "alive" if writes succeed
 * afterwards, "over" if the removal had also finished before the power loss, or else the error.
 */
async function removal({ removed, fails, moment }: Removal): Promise<string> {
  const cluster = await SimulatedCluster.start({
    seed: 500_021,
    size: 2,
    diskDelayMaxMs: 5,
    settings: { strictReconfig: false },
  });
  const leader = await cluster.untilLeader();
  const [follower] = cluster.followers() as [ClusterNode];
  await cluster.put("before", "the removal");
  const target = removed === "leader" ? leader : follower;
  const { id } = target;
  let isAnswered = false;
  const asked = cluster.ask<MembershipChange>(follower, (member, waiter) =>
    // Propose directly, bypassing the leadership transfer that precedes a leader's removal.
    member.core.cluster.changes.remove(id, waiter),
  );
  asked.then(
    () => {
      isAnswered = true;
    },
    () => undefined,
  );
  let left = moment;
  await cluster.until(() => (left -= 1) < 0, "the moment");
  const isOver = target.wasRemoved && !target.isRunning && isAnswered;
  for (const node of [leader, follower]) {
    const name = node === leader ? "leader" : "follower";
    if (fails === name || fails === "both") node.crash();
  }
  await cluster.run(3_000);
  if (isAnswered && target.isRunning) target.crash();
  const mayRun = [leader, follower].filter(
    (node) => !node.isRunning && !(node === target && (isAnswered || node.wasRemoved)),
  );
  await cluster.settled(Promise.all(mayRun.map((node) => node.start())));
  const outcome = await cluster.put("after", "it").then(
    () => (isOver ? "over" : "alive"),
    (error: unknown) => String(error),
  );
  cluster.abandon();
  return outcome;
}

for (const removed of ["follower", "leader"] as const) {
  for (const fails of ["leader", "follower", "both"] as const) {
    test(`member remove: the ${removed} of two voters is removed, with a power failure (on: ${fails}) at one step after another → writes still succeed (CL-05, RA-04)`, async () => {
      let outcome = "alive";
      const dead: number[] = [];
      let moment = 0;
      for (; outcome !== "over" && moment < MOMENTS_MAX; moment += STRIDE) {
        outcome = await removal({ removed, fails, moment });
        if (outcome !== "alive" && outcome !== "over") dead.push(moment);
      }
      assert.deepEqual(dead, [], `of ${moment} moments`);
      assert.equal(outcome, "over");
    });
  }
}

/** Four voters. The leader commits a removal, but only `informed` learns the new commit index. */
async function removalFromFour(informed: "the removed member" | "a member with a shorter log") {
  const cluster = await SimulatedCluster.start({
    seed: 41,
    size: 4,
    settings: { strictReconfig: false },
  });
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  const [removed, first, second] = cluster.followers() as [ClusterNode, ClusterNode, ClusterNode];
  const { raft } = leader.running.core;
  const index = raft.lastIndex + 1;
  const isShorter = informed === "a member with a shorter log";
  const { network } = leader.running.core;
  const send = network.send.bind(network);
  const knowing = isShorter ? first.id : removed.id;
  network.send = (message) => {
    if (message.to !== knowing) send({ ...message, commit: Math.min(message.commit, index - 1) });
    else if (message.entries.every((entry) => entry.index <= index)) send(message);
  };
  const { id } = removed;
  if (isShorter) removed.crash();
  let isAnswered = false;
  void cluster
    .ask<MembershipChange>(leader, (member, waiter) => member.cluster.remove(id, waiter))
    .then(() => (isAnswered = true))
    .catch(() => undefined);
  await cluster.until(() => raft.lastIndex === index, "the proposal");
  cluster.putOn(leader, "after", "the removal").catch(() => undefined);
  await cluster.run(200);
  assert.equal(leader.running.members().length, 3, "the leader has applied it");
  assert.equal(second.running.members().length, 4);
  assert.equal(isAnswered, isShorter, "the operator is told once a quorum of the three knows");
  leader.crash();
  await cluster.until(() => second.running.members().length === 3, "the removal to spread");
  await cluster.until(() => !removed.isRunning, "the removed member to exit");
  await cluster.put("two", "of three");
  await cluster.close();
}

for (const informed of ["the removed member", "a member with a shorter log"] as const) {
  test(`member remove: the leader of four crashes when only ${informed} knows that the removal is committed → the other two accept writes`, () =>
    removalFromFour(informed));
}
