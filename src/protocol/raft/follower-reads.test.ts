/** One test for each condition under which a leader answers a follower's read without a round. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfChangeType, type Message, MessageType } from "#wire";
import {
  EMPTY,
  newLeader,
  SmallCluster,
  TRIO,
} from "../../../test/support/fixtures/raft-small-cluster.ts";
import { ConfChangeTransition } from "./conf-change.ts";

const { APP, APP_RESP, HEARTBEAT, READ_INDEX, READ_INDEX_RESP } = MessageType;
const { ADD_LEARNER, ADD_NODE, REMOVE_NODE } = ConfChangeType;

function led(ids: readonly bigint[], learners: bigint[] = []): SmallCluster {
  const cluster = new SmallCluster(ids, {}, learners);
  cluster.elect(1n);
  return cluster;
}

function requestOf(cluster: SmallCluster, id = 2n): Message {
  cluster.node(id).readIndex(Buffer.from("r"));
  const [request] = cluster.work(id);
  assert.equal(request?.type, READ_INDEX);
  return request;
}

/** What member 1 does with the request. */
function handling(cluster: SmallCluster, request = requestOf(cluster)): string {
  cluster.node(1n).step(request);
  const types = cluster.work(1n).map(({ type }) => type);
  if (types.includes(READ_INDEX_RESP)) return "answers";
  return types.includes(HEARTBEAT) ? "starts a round" : "waits";
}

function change(
  cluster: SmallCluster,
  type: number,
  nodeId: bigint,
  transition: number = ConfChangeTransition.AUTO,
): void {
  cluster.node(1n).proposeConfChangeV2({ transition, changes: [{ type, nodeId }], context: EMPTY });
  cluster.settle();
}

for (const ids of [[1n, 2n], TRIO]) {
  test(`follower read: ${ids.length} voters → two messages, and the leader's commit index`, () => {
    const cluster = led(ids);
    cluster.propose(1n, "a");
    cluster.sent.length = 0;
    cluster.node(2n).readIndex(Buffer.from("r"));
    cluster.settle();
    assert.deepEqual(
      cluster.sent.map(({ type }) => type),
      [READ_INDEX, READ_INDEX_RESP],
    );
    assert.deepEqual(cluster.reads, [{ id: 2n, read: { index: 2, context: Buffer.from("r") } }]);
  });
}

test("follower read: no term, as from etcd → a round", () => {
  const cluster = newLeader();
  assert.equal(handling(cluster, { ...requestOf(cluster), readTerm: undefined }), "starts a round");
});

test("follower read: delayed until the leader has another term → a round", () => {
  const cluster = newLeader();
  const request = requestOf(cluster);
  cluster.elect(3n);
  cluster.elect(1n);
  assert.equal(handling(cluster, request), "starts a round");
});

test("follower read: from a later term, on a deposed leader → a round", () => {
  const cluster = newLeader();
  cluster.holds = ({ to }) => to === 1n;
  cluster.elect(3n);
  assert.equal(handling(cluster), "starts a round");
});

test("follower read: relayed by a former leader → a round", () => {
  const cluster = newLeader();
  cluster.elect(3n);
  const request = requestOf(cluster);
  cluster.elect(1n);
  cluster.node(3n).step(request);
  const [relayed] = cluster.work(3n);
  assert.deepEqual([relayed?.from, relayed?.to], [2n, 1n]);
  assert.equal(handling(cluster, relayed), "starts a round");
});

test("follower read: a duplicate, on a deposed leader → confirms no other read", () => {
  const cluster = newLeader();
  const request = requestOf(cluster);
  assert.equal(handling(cluster, request), "answers");
  cluster.holds = ({ to, from }) => to === 1n || from === 1n;
  cluster.elect(3n);
  cluster.node(1n).readIndex(Buffer.from("later"));
  cluster.node(1n).step(request);
  cluster.settle();
  assert.deepEqual(cluster.reads, []);
});

test("follower read: before the leader has committed in its term → waits for that commit", () => {
  const cluster = new SmallCluster(TRIO);
  cluster.holds = ({ type }) => type === APP_RESP;
  cluster.elect(1n);
  assert.equal(handling(cluster), "waits");
  for (const response of cluster.held.splice(0)) cluster.node(1n).step(response);
  cluster.settle();
  assert.deepEqual(
    cluster.reads.map(({ read }) => read.index),
    [1],
  );
});

test("follower read: four or five voters → a round", () => {
  assert.equal(handling(led([...TRIO, 4n])), "starts a round");
  assert.equal(handling(led([...TRIO, 4n, 5n])), "starts a round");
});

test("follower read: from a learner, also one that takes itself for a voter → a round", () => {
  const cluster = led([...TRIO, 4n], [4n]);
  const request = requestOf(cluster, 4n);
  assert.equal(request.readTerm, undefined);
  assert.equal(handling(cluster, { ...request, readTerm: 1 }), "starts a round");
  assert.equal(handling(cluster), "answers");
});

test("follower read: on a leader that was removed → a round", () => {
  const cluster = led([...TRIO, 4n]);
  change(cluster, REMOVE_NODE, 1n);
  assert.equal(handling(cluster), "starts a round");
});

test("follower read: while a membership change is pending → a round", () => {
  const cluster = led([...TRIO, 4n], [4n]);
  cluster.holds = ({ type }) => type === APP;
  change(cluster, ADD_NODE, 4n);
  assert.equal(handling(cluster), "starts a round");
});

test("follower read: in a joint configuration → a round", () => {
  const cluster = led([...TRIO, 4n]);
  change(cluster, ADD_LEARNER, 4n, ConfChangeTransition.JOINT_EXPLICIT);
  assert.equal(handling(cluster), "starts a round");
});
