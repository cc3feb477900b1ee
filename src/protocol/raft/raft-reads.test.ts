/** Tests the requirements of linearizable reads (thesis 6.4). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageType } from "#wire";
import { readRequestContext } from "./read-only.ts";
import {
  EMPTY,
  entry,
  message,
  newLeader,
  newNode,
  SmallCluster,
  TRIO,
} from "../../../test/support/fixtures/raft-small-cluster.ts";

test("readIndex: a read is answered only after a quorum confirms the leader (§6.4, RA-02)", () => {
  const cluster = newLeader();
  cluster.propose(1n, "a");
  cluster.holds = ({ type }) => type === MessageType.HEARTBEAT_RESP;
  cluster.node(1n).readIndex(Buffer.from("r"));
  cluster.settle();
  assert.equal(cluster.reads.length, 0);
  const [answer] = cluster.held;
  assert.ok(answer !== undefined);
  cluster.holds = () => false;
  cluster.node(1n).step(answer);
  cluster.settle();
  assert.deepEqual(cluster.reads, [{ id: 1n, read: { index: 2, context: Buffer.from("r") } }]);
});

test("readIndex: a follower gets the leader's commit index (§6.4, RA-08)", () => {
  const cluster = newLeader();
  cluster.node(2n).readIndex(Buffer.from("r"));
  cluster.settle();
  assert.deepEqual(cluster.reads, [{ id: 2n, read: { index: 1, context: Buffer.from("r") } }]);
});

test("readIndex: a response from an earlier term or process confirms no current read (§6.4)", () => {
  const cluster = newLeader();
  cluster.holds = ({ type }) => type === MessageType.HEARTBEAT_RESP;
  const node = cluster.node(1n);
  node.readIndex(Buffer.from("same id"));
  cluster.settle();
  const old = cluster.held;
  cluster.held = [];
  // Member 2 leads for a term, then member 1 is re-elected and gets a read with the same ID.
  cluster.holds = () => false;
  cluster.elect(2n);
  cluster.propose(2n, "a");
  cluster.elect(1n);
  cluster.holds = ({ type }) => type === MessageType.HEARTBEAT_RESP;
  node.readIndex(Buffer.from("same id"));
  cluster.settle();
  for (const answer of old) node.step({ ...answer, term: node.raft.term });
  cluster.settle();
  assert.equal(cluster.reads.length, 0);
  // Alter the per-process random ID in the read context, as if it came from before a restart.
  for (const answer of cluster.held) {
    const context = Buffer.from(answer.context);
    context.writeUInt8(context.readUInt8(0) ^ 1, 0);
    node.step({ ...answer, context });
  }
  cluster.settle();
  assert.equal(cluster.reads.length, 0);
  for (const answer of cluster.held) node.step(answer);
  cluster.settle();
  assert.equal(cluster.reads.length, 1);
});

test("RawNode.ready: later read states and invariant violations do not leak into a returned Ready", () => {
  const cluster = newLeader();
  const node = cluster.node(1n);
  node.propose(Buffer.from("a"));
  const ready = node.ready();
  node.step(message(MessageType.HEARTBEAT, { from: 3n, term: 1 }));
  node.raft.readStates.push({ index: 1, context: EMPTY });
  assert.deepEqual([ready.readStates.length, ready.evidence.length], [0, 0]);
});

test("readRequestContext: contexts differ by sequence number and by the process's random ID (§6.4)", () => {
  const context = readRequestContext(0xfeed_0000_0000_0001n, 7);
  assert.equal(context.toString("hex"), "feed0000000000010000000000000007");
  assert.notDeepEqual(context, readRequestContext(0xfeed_0000_0000_0002n, 7));
  assert.notDeepEqual(context, readRequestContext(0xfeed_0000_0000_0001n, 8));
});

test("readIndex: a read waits until the leader commits an entry in its term (§6.4, RA-07)", () => {
  const cluster = new SmallCluster(TRIO);
  cluster.holds = ({ type }) => type === MessageType.APP;
  cluster.node(1n).campaign();
  cluster.settle();
  cluster.node(1n).readIndex(Buffer.from("early"));
  cluster.settle();
  assert.equal(cluster.reads.length, 0);
  cluster.holds = () => false;
  for (const append of cluster.held) cluster.node(append.to).step(append);
  cluster.settle();
  assert.deepEqual(
    cluster.reads.map(({ read }) => read.index),
    [1],
  );
});

/**
 * The commit index is not synced to disk, so after a restart it may be below an index at which
 * reads were served. Even a single voter must therefore commit an entry of its new term first.
 */
test("readIndex: a newly elected single voter also waits for an entry in its term (§6.4, RA-04)", () => {
  const { node, storage } = newNode({ voters: [1n] });
  storage.append([entry(1, 1), entry(1, 2), entry(1, 3)]);
  storage.setHardState({ term: 1, vote: 1n, commit: 1 });
  const { node: restarted } = newNode({ voters: [1n], storage });
  assert.equal(node.raft.log.lastIndex(), 3);
  restarted.campaign();
  const indexes: number[] = [];
  for (let turn = 0; restarted.hasReady() && turn < 10; turn += 1) {
    const ready = restarted.ready();
    storage.append(ready.entries);
    if (ready.softState?.role === "leader") restarted.readIndex(Buffer.from("r"));
    restarted.advance();
    indexes.push(...ready.readStates.map(({ index }) => index));
  }
  assert.deepEqual(indexes, [4]);
});

test("readIndex: a lease-based read needs no heartbeat round (§6.4.1)", () => {
  const cluster = newLeader({ checkQuorum: true, readOnly: "leaseBased" });
  cluster.holds = () => true;
  cluster.node(1n).readIndex(Buffer.from("r"));
  cluster.settle();
  assert.equal(cluster.reads.length, 1);
});

test("readIndex: reads over the limit are dropped, and the pending ones complete (§6.4)", () => {
  const cluster = newLeader({ pendingReadsMax: 2 });
  const results = ["a", "b", "c"].map((id) => cluster.node(1n).readIndex(Buffer.from(id)));
  assert.deepEqual(results, ["ok", "ok", "proposalDropped"]);
  cluster.settle();
  assert.equal(cluster.reads.length, 2);
});
