import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageType } from "#wire";
import { SmallCluster } from "../../../test/support/fixtures/raft-small-cluster.ts";

/** Counts the appends for two proposals, the second made before the first commit is announced. */
function appendsFor(gatherCommits: boolean): { empty: number; full: number } {
  const cluster = new SmallCluster([1n, 2n, 3n], { gatherCommits });
  const leader = cluster.node(1n);
  leader.campaign();
  cluster.settle();
  const before = cluster.sent.length;
  leader.propose(Buffer.from("a"));
  // The leader steps the acknowledgements of "a" and the proposal of "b" in one Ready.
  cluster.holds = ({ to }) => to === 1n;
  cluster.settle();
  const acknowledgements = cluster.held;
  cluster.held = [];
  cluster.holds = () => false;
  for (const acknowledgement of acknowledgements) leader.step(acknowledgement);
  leader.propose(Buffer.from("b"));
  cluster.settle();
  assert.equal(leader.hasUnsharedCommit, gatherCommits);
  leader.shareCommit();
  cluster.settle();
  assert.equal(leader.hasUnsharedCommit, false);
  for (const id of [1n, 2n, 3n]) {
    assert.equal(cluster.node(id).raft.log.committed, leader.raft.log.lastIndex());
    assert.deepEqual(
      cluster.applied
        .get(id)
        ?.map(({ data }) => data.toString())
        .slice(-2),
      ["a", "b"],
    );
  }
  const appends = cluster.sent.slice(before).filter(({ type }) => type === MessageType.APP);
  const full = appends.filter(({ entries }) => entries.length > 0).length;
  return { full, empty: appends.length - full };
}

test("Raft: gatherCommits sends the commit index with the next entries, saving empty appends", () => {
  const one = appendsFor(false);
  const gathered = appendsFor(true);
  assert.equal(gathered.full, one.full);
  assert.ok(gathered.empty < one.empty, `${gathered.empty} < ${one.empty}`);
  assert.ok(gathered.empty <= 2, "each follower is told the end once");
});

test("Raft: gatherCommits → no response to a commit, and a heartbeat recovers a lost acknowledgement", () => {
  const cluster = new SmallCluster([1n, 2n, 3n], { gatherCommits: true });
  const leader = cluster.node(1n);
  leader.campaign();
  cluster.settle();
  cluster.holds = ({ from }) => from === 3n;
  leader.propose(Buffer.from("a"));
  cluster.settle();
  cluster.held = [];
  cluster.holds = () => false;
  const last = leader.raft.log.lastIndex();
  const before = cluster.sent.length;
  leader.shareCommit();
  cluster.settle();
  const types = cluster.sent.slice(before).map(({ type }) => type);
  assert.deepEqual(types, [MessageType.APP, MessageType.APP]);
  assert.equal(cluster.node(3n).raft.log.committed, last);
  assert.equal(leader.raft.tracker.progress(3n)?.match, last - 1);
  leader.tick();
  cluster.settle();
  assert.equal(leader.raft.tracker.progress(3n)?.match, last);
});
