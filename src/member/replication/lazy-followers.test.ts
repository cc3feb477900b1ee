import assert from "node:assert/strict";
import { test } from "node:test";
import { SmallCluster } from "../../raft/small-cluster.test.ts";
import { ManualTime } from "../../testing/index.ts";
import { emptyRaftMessage, MessageType } from "../../wire/index.ts";
import { LazyFollowers } from "./lazy-followers.ts";

/** Member 1 leads; `write` has what each follower was sent at once, as "member:entries". */
function setUp(ids: readonly bigint[], learners: bigint[] = []) {
  const cluster = new SmallCluster(ids, { gatherCommits: true }, learners);
  const node = cluster.node(1n);
  node.campaign();
  cluster.settle();
  node.shareCommit();
  cluster.settle();
  const time = new ManualTime();
  const state = { isNewsAwaited: false };
  const spares = new LazyFollowers({
    node,
    timers: time,
    isNewsAwaited: () => state.isNewsAwaited,
    wake: () => undefined,
  });
  const sent = (from: number): string[] =>
    cluster.sent
      .slice(from)
      .filter(({ type, entries }) => type === MessageType.APP && entries.length > 0)
      .map(({ to, entries }) => `${to}:${entries.map(({ data }) => data).join("")}`);
  const write = (data: string): string[] => {
    const from = cluster.sent.length;
    spares.choose();
    node.propose(Buffer.from(data));
    cluster.settle();
    return sent(from);
  };
  const pass = (ms: number): string[] => {
    const from = cluster.sent.length;
    time.advance(ms);
    cluster.settle();
    return sent(from);
  };
  const answer = (from: bigint, isUnread: boolean): void =>
    spares.answered({ ...emptyRaftMessage(), from, isUnread });
  /** One write, and the two milliseconds after it: what was sent in those. */
  const stream = (letters: string): string[] =>
    letters.split("").map((data) => {
      write(data);
      return pass(2).join();
    });
  return { cluster, node, spares, state, write, pass, answer, stream };
}

test("spare followers: one of two gets several entries at once, a moment later (RA-03)", () => {
  const { cluster, node, write, pass } = setUp([1n, 2n, 3n]);
  assert.deepEqual(write("a"), ["2:a"]);
  assert.deepEqual(write("b"), ["2:b"]);
  const lastIndex = node.raft.log.lastIndex();
  assert.equal(node.raft.log.committed, lastIndex, "committed without it");
  assert.deepEqual(pass(1), []);
  assert.deepEqual(pass(1), ["3:ab"]);
  assert.equal(cluster.node(3n).raft.log.committed, lastIndex, "it hears of the commit as well");
});

test("spare followers: whoever has clients that wait gets all at once, the other does not", () => {
  const { spares, write, pass } = setUp([1n, 2n, 3n]);
  assert.deepEqual(write("a"), ["2:a"]);
  spares.asks(3n);
  assert.deepEqual(write("b"), ["3:a", "3:b"]);
  assert.deepEqual(write("c"), ["3:c"], "quick so far");
  assert.deepEqual(pass(2), ["2:bc"]);
  for (const id of [2n, 3n]) spares.asks(id);
  assert.deepEqual(write("d"), ["2:d", "3:d"]);
});

test("spare followers: the one that was chosen does not answer → the other is sent all, and chosen", () => {
  const { cluster, node, write, pass } = setUp([1n, 2n, 3n]);
  cluster.holds = ({ from }) => from === 2n;
  assert.deepEqual(write("a"), ["2:a"]);
  assert.equal(node.raft.log.committed, node.raft.log.lastIndex() - 1);
  assert.deepEqual(pass(2), ["3:a"]);
  assert.equal(node.raft.log.committed, node.raft.log.lastIndex());
  assert.deepEqual(write("b"), ["3:b"]);
});

test("spare followers: five voters and a learner → two get it at once, the others later", () => {
  const { write, pass } = setUp([1n, 2n, 3n, 4n, 5n, 6n], [6n]);
  assert.deepEqual(write("a"), ["2:a", "3:a"]);
  assert.deepEqual(pass(2), ["4:a", "5:a", "6:a"]);
});

test("spare followers: none while somebody is to hear of a commit, and none of two members", () => {
  const { state, write } = setUp([1n, 2n, 3n]);
  state.isNewsAwaited = true;
  assert.deepEqual(write("a"), ["2:a", "3:a"]);
  assert.deepEqual(setUp([1n, 2n]).write("a"), ["2:a"]);
});

test("spare followers: nobody reads it and writes go on → it has them after 10 ms, all at once", () => {
  const { write, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  write("a");
  assert.deepEqual(stream("bcdef"), ["", "", "", "", "3:abcdef"]);
});

test("spare followers: nobody reads it and writes end → it has them a moment later", () => {
  const { write, pass, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  assert.deepEqual(stream("a"), ["3:a"], "a write alone");
  write("b");
  assert.deepEqual(stream("c"), [""]);
  assert.deepEqual(pass(2), ["3:bc"]);
});

test("spare followers: nobody reads it and nothing is committed → it is sent all, as ever", () => {
  const { cluster, write, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  cluster.holds = ({ from }) => from === 2n;
  write("a");
  assert.deepEqual(stream("b"), ["3:ab"]);
});

test("spare followers: one is read again, another is not → only the other waits longer", () => {
  const { write, answer, stream } = setUp([1n, 2n, 3n, 4n, 5n]);
  for (const id of [4n, 5n]) answer(id, true);
  answer(4n, false);
  write("a");
  assert.deepEqual(stream("bc"), ["4:ab", "4:c"]);
});
