import assert from "node:assert/strict";
import { test } from "node:test";
import { SmallCluster } from "../../../../../test/support/fixtures/raft-small-cluster.ts";
import { ManualTime } from "#fakes";
import { emptyRaftMessage, MessageType } from "#wire";
import { LazyFollowers } from "./lazy-followers.ts";

/** Member 1 leads. `write` returns the appends that were sent at once, as "member:entries". */
function setUp(ids: readonly bigint[], learners: bigint[] = []) {
  const cluster = new SmallCluster(ids, { gatherCommits: true }, learners);
  const node = cluster.node(1n);
  node.campaign();
  cluster.settle();
  node.shareCommit();
  cluster.settle();
  const time = new ManualTime();
  const state = { isCommitAwaited: false, distant: 0n };
  const lazy = new LazyFollowers({
    node,
    timers: time,
    isCommitAwaited: () => state.isCommitAwaited,
    isDistant: (id) => id === state.distant,
    wake: () => undefined,
  });
  const sent = (from: number): string[] =>
    cluster.sent
      .slice(from)
      .filter(({ type, entries }) => type === MessageType.APP && entries.length > 0)
      .map(({ to, entries }) => `${to}:${entries.map(({ data }) => data).join("")}`);
  const write = (data: string): string[] => {
    const from = cluster.sent.length;
    lazy.choose();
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
    lazy.answered({ ...emptyRaftMessage(), from, isUnread });
  /** Proposes one entry per letter, and returns the appends sent in the 2 ms after each. */
  const stream = (letters: string): string[] =>
    letters.split("").map((data) => {
      write(data);
      return pass(2).join();
    });
  return { cluster, node, lazy, state, write, pass, answer, stream };
}

test("LazyFollowers: one of two followers gets its entries batched after a delay (RA-03)", () => {
  const { cluster, node, write, pass } = setUp([1n, 2n, 3n]);
  assert.deepEqual(write("a"), ["2:a"]);
  assert.deepEqual(write("b"), ["2:b"]);
  const lastIndex = node.raft.log.lastIndex();
  assert.equal(node.raft.log.committed, lastIndex, "committed without it");
  assert.deepEqual(pass(1), []);
  assert.deepEqual(pass(1), ["3:ab"]);
  assert.equal(cluster.node(3n).raft.log.committed, lastIndex, "it hears of the commit as well");
});

test("LazyFollowers: a follower with waiting clients gets appends at once, and the other follower's are delayed instead", () => {
  const { lazy, write, pass } = setUp([1n, 2n, 3n]);
  assert.deepEqual(write("a"), ["2:a"]);
  lazy.asks(3n);
  assert.deepEqual(write("b"), ["3:a", "3:b"]);
  assert.deepEqual(write("c"), ["3:c"], "quick so far");
  assert.deepEqual(pass(2), ["2:bc"]);
  for (const id of [2n, 3n]) lazy.asks(id);
  assert.deepEqual(write("d"), ["2:d", "3:d"]);
});

test("LazyFollowers: if the follower that gets appends at once does not respond, the other takes its place", () => {
  const { cluster, node, write, pass } = setUp([1n, 2n, 3n]);
  cluster.holds = ({ from }) => from === 2n;
  assert.deepEqual(write("a"), ["2:a"]);
  assert.equal(node.raft.log.committed, node.raft.log.lastIndex() - 1);
  assert.deepEqual(pass(2), ["3:a"]);
  assert.equal(node.raft.log.committed, node.raft.log.lastIndex());
  assert.deepEqual(write("b"), ["3:b"]);
});

test("LazyFollowers: with five voters and a learner, only two followers get appends without delay", () => {
  const { write, pass } = setUp([1n, 2n, 3n, 4n, 5n, 6n], [6n]);
  assert.deepEqual(write("a"), ["2:a", "3:a"]);
  assert.deepEqual(pass(2), ["4:a", "5:a", "6:a"]);
});

test("LazyFollowers: no appends are delayed while a commit must be announced at once, or in a two-member cluster", () => {
  const { state, write } = setUp([1n, 2n, 3n]);
  state.isCommitAwaited = true;
  assert.deepEqual(write("a"), ["2:a", "3:a"]);
  assert.deepEqual(setUp([1n, 2n]).write("a"), ["2:a"]);
});

test("LazyFollowers: under steady writes, appends to a follower that no client reads from are delayed by 10 ms", () => {
  const { write, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  write("a");
  assert.deepEqual(stream("bcdef"), ["", "", "", "", "3:abcdef"]);
});

test("LazyFollowers: a follower that no client reads from gets its appends soon after writes stop", () => {
  const { write, pass, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  assert.deepEqual(stream("a"), ["3:a"], "a write alone");
  write("b");
  assert.deepEqual(stream("c"), [""]);
  assert.deepEqual(pass(2), ["3:bc"]);
});

test("LazyFollowers: appends to a follower that no client reads from get no extra delay if commits stall", () => {
  const { cluster, write, answer, stream } = setUp([1n, 2n, 3n]);
  answer(3n, true);
  cluster.holds = ({ from }) => from === 2n;
  write("a");
  assert.deepEqual(stream("b"), ["3:ab"]);
});

test("LazyFollowers: the extra delay of appends ends once clients read from the follower again", () => {
  const { write, answer, stream } = setUp([1n, 2n, 3n, 4n, 5n]);
  for (const id of [4n, 5n]) answer(id, true);
  answer(4n, false);
  write("a");
  assert.deepEqual(stream("bc"), ["4:ab", "4:c"]);
});

test("LazyFollowers: a distant follower never takes the place of a near one, even if its clients wait", () => {
  const { cluster, lazy, state, write } = setUp([1n, 2n, 3n]);
  state.distant = 2n;
  cluster.holds = ({ from }) => from === 2n;
  assert.deepEqual(write("a"), ["2:a", "3:a"]);
  lazy.asks(2n);
  assert.deepEqual(write("b"), ["2:b", "3:b"]);
  assert.deepEqual(write("c"), ["3:c"]);
});
