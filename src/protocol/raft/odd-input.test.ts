/** Input that stops or confuses etcd's Raft library, as reported by the etcd-grove project. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfChangeType, emptyRaftMessage, MessageType } from "#wire";
import { EMPTY, newLeader } from "../../../test/support/fixtures/raft-small-cluster.ts";

test("Raft: a message of an unknown type, or a heartbeat response with a short context → the leader goes on", () => {
  const cluster = newLeader();
  const leader = cluster.node(1n);
  const from = { ...emptyRaftMessage(), from: 2n, to: 1n, term: leader.raft.term };
  for (const type of [-1, 99]) leader.step({ ...from, type });
  leader.step({ ...from, type: MessageType.HEARTBEAT_RESP, context: Buffer.of(1, 2, 3) });
  const { committed } = leader.raft.log;
  cluster.propose(1n, "a");
  cluster.settle();
  assert.equal(leader.raft.log.committed, committed + 1);
});

test("Raft: a change with an unknown transition, or an empty one in a joint configuration → the leader goes on", () => {
  const changes = [{ type: ConfChangeType.REMOVE_NODE, nodeId: 3n }];
  const explicit = { transition: 2, changes, context: EMPTY };
  for (const proposals of [
    [{ ...explicit, transition: 9 }],
    [explicit, { ...explicit, changes: [] }],
  ]) {
    const cluster = newLeader();
    const leader = cluster.node(1n);
    for (const change of proposals) {
      leader.proposeConfChangeV2(change);
      cluster.settle();
    }
    const { committed } = leader.raft.log;
    cluster.propose(1n, "a");
    cluster.settle();
    assert.equal(leader.raft.log.committed, committed + 1);
  }
});
