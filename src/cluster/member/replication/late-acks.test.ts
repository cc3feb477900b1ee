import assert from "node:assert/strict";
import { test } from "node:test";
import { SmallCluster } from "../../../../test/fixtures/raft-small-cluster.ts";
import { emptyRaftMessage, EntryType, type Message, MessageType } from "#wire";
import { LATE_ACK_APPENDS_MAX, LATE_ACK_BYTES_MAX } from "../limits.ts";
import { LateAcks, mayAckLate } from "./late-acks.ts";

const { APP, APP_RESP, HEARTBEAT_RESP } = MessageType;

/** Member 1 leads, and gets no response from member 3. */
function leader(learners: bigint[] = []) {
  const cluster = new SmallCluster([1n, 2n, 3n], { gatherCommits: true }, learners);
  const node = cluster.node(1n);
  node.campaign();
  cluster.settle();
  cluster.holds = ({ from }) => from === 3n;
  const lastAppend = () => cluster.sent.findLast(({ type, to }) => type === APP && to === 3n);
  /** Commits an entry without member 3, and returns the append that then carries it there. */
  const writeDeferred = (data = Buffer.from("a")) => {
    node.defer(3n);
    node.propose(data);
    cluster.settle();
    node.resumeSending(3n);
    cluster.settle();
    return lastAppend() as Message;
  };
  return { cluster, node, lastAppend, writeDeferred };
}

test("mayAckLate: yes once the entries are committed, unless they are acknowledged already", () => {
  const { cluster, node, lastAppend, writeDeferred } = leader();
  const append = writeDeferred();
  assert.equal(mayAckLate(node, append), true);
  node.propose(Buffer.from("b"));
  cluster.settle();
  assert.equal(mayAckLate(node, lastAppend() as Message), false);
  node.shareCommit();
  cluster.settle();
  const commitOnly = lastAppend() as Message;
  assert.deepEqual(commitOnly.entries, []);
  assert.equal(mayAckLate(node, commitOnly), true);
  assert.equal(mayAckLate(node, { ...commitOnly, to: 2n }), false);
});

test("mayAckLate: a learner, a probed follower or the target of a transfer → no", () => {
  const withLearner = leader([3n]);
  assert.equal(mayAckLate(withLearner.node, withLearner.writeDeferred()), false);
  for (const change of ["reportUnreachable", "transferLeader"] as const) {
    const { node, writeDeferred } = leader();
    const append = writeDeferred();
    node[change](3n);
    assert.equal(mayAckLate(node, append), false, change);
  }
});

test("mayAckLate: too many appends or bytes are unacknowledged → no", () => {
  const { node, writeDeferred } = leader();
  for (let count = 1; count <= LATE_ACK_APPENDS_MAX + 1; count += 1) {
    assert.equal(mayAckLate(node, writeDeferred()), count <= LATE_ACK_APPENDS_MAX);
  }
  const other = leader();
  const large = other.writeDeferred(Buffer.alloc(LATE_ACK_BYTES_MAX + 1));
  assert.equal(mayAckLate(other.node, large), false);
});

function follower() {
  const sent: Message[] = [];
  const acks = new LateAcks((message) => sent.push(message));
  const append = (last: number, isLate: boolean): void => {
    const entries = [{ type: EntryType.NORMAL, term: 1, index: last, data: Buffer.alloc(0) }];
    acks.received({ ...emptyRaftMessage(), index: last - 1, entries, mayAckLate: isLate });
  };
  /** Returns the indexes of the messages that left. */
  const send = (type: Message["type"], index: number, rest: Partial<Message> = {}): number[] => {
    acks.send({ ...emptyRaftMessage(), type, to: 1n, term: 1, index, ...rest });
    return sent.splice(0).map((message) => message.index);
  };
  return { append, send };
}

test("LateAcks: a late acknowledgement leaves once, before the next message", () => {
  const { append, send } = follower();
  append(5, true);
  assert.deepEqual(send(APP_RESP, 5), []);
  assert.deepEqual(send(HEARTBEAT_RESP, 0), [5, 0]);
  assert.deepEqual(send(HEARTBEAT_RESP, 0), [0]);
});

test("LateAcks: a later acknowledgement replaces a held one of the same term only", () => {
  const { append, send } = follower();
  for (const index of [5, 6]) {
    append(index, true);
    assert.deepEqual(send(APP_RESP, index), []);
  }
  append(7, false);
  assert.deepEqual(send(APP_RESP, 7), [7]);
  append(8, true);
  assert.deepEqual(send(APP_RESP, 8), []);
  append(9, false);
  assert.deepEqual(send(APP_RESP, 9, { term: 2 }), [8, 9]);
});

test("LateAcks: a rejection, or an append that asks again, is answered at once", () => {
  const { append, send } = follower();
  append(5, true);
  assert.deepEqual(send(APP_RESP, 5, { reject: true }), [5]);
  append(5, false);
  assert.deepEqual(send(APP_RESP, 5), [5]);
});
