/** Responses that reach the leader late. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyRaftMessage, MessageType } from "#wire";
import { newLeader, type SmallCluster } from "../../../test/support/fixtures/raft-small-cluster.ts";

// The response (term 2, index 0) reaches the leader while it is still probing that follower, and
// must not be read as "my log is empty".
test("Raft: the response to a delayed message from an earlier term does not trigger a snapshot", () => {
  const cluster = newLeader({ checkQuorum: true, preVote: true });
  for (const data of ["a", "b", "c", "d"]) cluster.propose(1n, data);
  cluster.tick(1n, 1);
  cluster.settle();
  const leader = cluster.node(1n);
  // All members are up to date, and the leader compacts its log.
  const { committed } = leader.raft.log;
  const storage = cluster.storages.get(1n);
  assert.ok(storage !== undefined);
  storage.createSnapshot(committed, storage.confState, Buffer.alloc(0));
  storage.compact(committed);
  // The leader's last heartbeat of term 1 to member 2 is delayed.
  cluster.holds = ({ to, type }) => to === 2n && type === MessageType.HEARTBEAT;
  cluster.tick(1n, 1);
  cluster.settle();
  const [late] = cluster.held;
  assert.equal(late?.term, 1);
  cluster.holds = () => false;
  // The leader steps down after an election timeout without responses; member 2 then re-elects it.
  cluster.tick(1n, 1);
  while (leader.raft.role === "leader") leader.tick();
  cluster.work(1n);
  for (const id of [2n, 3n]) cluster.node(id).forgetLeader();
  leader.campaign();
  // The appends that begin term 2 are on their way when the late heartbeat arrives.
  cluster.holds = ({ to, type }) => to === 2n && type === MessageType.APP;
  cluster.settle();
  assert.deepEqual([leader.raft.role, leader.raft.term], ["leader", 2]);
  cluster.node(2n).step(late);
  cluster.settle();
  const stores = cluster.sent.filter(({ type }) => type === MessageType.SNAP);
  assert.equal(stores.length, 0, `a whole store is on its way to member ${stores[0]?.to}`);
});

test("Raft: a pre-vote that was granted for an earlier term → does not start an election", () => {
  const cluster = newLeader({ preVote: true });
  const node = cluster.node(2n);
  cluster.holds = ({ type }) => type === MessageType.PRE_VOTE;
  node.campaign();
  cluster.settle();
  const grant = { ...emptyRaftMessage(), type: MessageType.PRE_VOTE_RESP, from: 3n, to: 2n };
  node.step({ ...grant, term: 1 });
  assert.deepEqual([node.raft.role, node.raft.term], ["preCandidate", 1]);
  node.step({ ...grant, term: 2 });
  assert.deepEqual([node.raft.role, node.raft.term], ["candidate", 2]);
});

test("Raft: a probe whose answer is late is repeated without the backlog, which follows once", () => {
  const cluster = newLeader({});
  cluster.holds = ({ to, type }) => to === 2n && type === MessageType.APP;
  for (let count = 0; count < 20; count += 1) cluster.propose(1n, "x".repeat(10_000));
  cluster.settle();
  cluster.held.length = 0;
  cluster.node(1n).reportUnreachable(2n);
  for (let count = 0; count < 5; count += 1) {
    cluster.tick(1n, 1);
    cluster.settle();
  }
  assert.deepEqual(
    cluster.held.map(({ entries }) => entries.length),
    [1, 1, 1, 1, 1],
  );
  cluster.holds = () => false;
  cluster.node(2n).step(cluster.held[0]);
  cluster.settle();
  assert.equal(cluster.node(2n).raft.log.lastIndex(), cluster.node(1n).raft.log.lastIndex());
});

/** Member 2 has rejected three late appends, and what the leader sent in response is held. */
function withLateRejections(): SmallCluster {
  const cluster = newLeader({});
  cluster.holds = ({ to, type }) => to === 2n && type === MessageType.APP;
  for (let count = 0; count < 20; count += 1) cluster.propose(1n, "x".repeat(10_000));
  // The last appends overtake the others, as when they take another connection.
  const overtaking = cluster.held.filter(({ entries }) => entries.length > 0).slice(-3);
  cluster.held.length = 0;
  for (const append of overtaking) {
    cluster.node(2n).step(append);
    cluster.settle();
    // A probe that follows the rejection arrives, but the backlog is still on the slow link.
    if (cluster.held.at(-1)?.entries.length === 1) cluster.node(2n).step(cluster.held.pop());
    cluster.settle();
  }
  return cluster;
}

test("Raft: rejections of earlier appends arrive late → the leader sends the backlog once", () => {
  const cluster = withLateRejections();
  const lastIndex = cluster.node(1n).raft.log.lastIndex();
  const copies = cluster.held.filter(({ entries }) => entries.at(-1)?.index === lastIndex);
  assert.equal(copies.length, 1);
});

test("Raft: the backlog is lost after late rejections → the next heartbeat has it sent again", () => {
  const cluster = withLateRejections();
  cluster.holds = () => false;
  cluster.tick(1n, 1);
  cluster.settle();
  assert.deepEqual(cluster.log(2n), cluster.log(1n));
});
