import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { ETCD_RAFT_OPTIONS, RawNode } from "#raft";
import { MemoryStorage } from "#fakes/memory-storage";
import { ManualTime } from "#fakes";
import { ConfChangeType, emptyConfState, emptyRaftMessage, type Message, MessageType } from "#wire";
import { CommitNotifier } from "./commit-notifier.ts";

const EMPTY = Buffer.alloc(0);

/** The leader of a two-member cluster. The test plays the follower. */
function setUp() {
  const storage = new MemoryStorage();
  const confState = { ...emptyConfState(), voters: [1n, 2n] };
  storage.applySnapshot({ data: EMPTY, metadata: { confState, index: 4, term: 1 } });
  const node = new RawNode({
    ...ETCD_RAFT_OPTIONS,
    id: 1n,
    storage,
    prng: new Prng(1),
    readEpoch: 1n,
    preVote: false,
    gatherCommits: true,
  });
  let wakes = 0;
  const time = new ManualTime();
  const notifier = new CommitNotifier({
    node,
    timers: time,
    wake: () => {
      wakes += 1;
    },
  });
  /** Processes every Ready and returns the messages for the follower. */
  const work = (durableCommit = Number.POSITIVE_INFINITY): Message[] => {
    const sent: Message[] = [];
    while (node.hasReady()) {
      const ready = node.ready();
      if (ready.hardState !== undefined) notifier.committed(ready.hardState.commit, durableCommit);
      if (ready.hardState !== undefined) storage.setHardState(ready.hardState);
      storage.append(ready.entries);
      for (const message of ready.messages) {
        notifier.limit(message);
        sent.push(message);
      }
      node.advance();
    }
    return sent;
  };
  const answer = (type: number, fields: Partial<Message>) =>
    node.step({ ...emptyRaftMessage(), to: 1n, from: 2n, term: node.raft.term, ...fields, type });
  node.campaign();
  work();
  answer(MessageType.VOTE_RESP, {});
  work();
  answer(MessageType.APP_RESP, { index: 5 });
  notifier.share();
  time.advance(10);
  work();
  return { node, notifier, work, answer, time, wakes: () => wakes };
}

const told = (messages: readonly Message[]): string[] =>
  messages.map(({ type, commit }) => `${type === MessageType.APP ? "append" : "beat"} ${commit}`);

// Regression: a removed member exited, but the leader lost the commit index in a power failure and
// still needed that member for quorum (docs/internals/replication.md).
test("CommitNotifier: announces a configuration change only once its commit is durable (CL-05, RA-04)", () => {
  const { node, notifier, work, answer, wakes } = setUp();
  node.proposeConfChange({ id: 1n, type: ConfChangeType.REMOVE_NODE, nodeId: 2n, context: EMPTY });
  notifier.awaitNewest();
  work();
  answer(MessageType.APP_RESP, { index: 6 });
  notifier.share();
  assert.equal(node.raft.log.committed, 6);
  assert.deepEqual(told(work(5)), ["append 5"]);
  assert.equal(notifier.isHeld, true);
  node.tick();
  assert.deepEqual(told(work(5)), ["beat 5"], "heartbeats go on");
  notifier.durable(5);
  assert.equal(notifier.isHeld, true);
  const before = wakes();
  notifier.durable(6);
  assert.equal(notifier.isHeld, false);
  assert.equal(wakes(), before + 1);
  assert.deepEqual(told(work(6)), ["append 6"]);
});

// Regression: a leader re-elected with a removal in its log announced the commit of that entry
// before the commit index was durable.
test("CommitNotifier: a new leader announces earlier entries only once their commit is durable (CL-05, RA-04)", () => {
  const { node, notifier, work, answer } = setUp();
  node.proposeConfChange({ id: 1n, type: ConfChangeType.REMOVE_NODE, nodeId: 2n, context: EMPTY });
  for (const text of ["a", "b"]) node.propose(Buffer.from(text));
  work();
  node.step({ ...emptyRaftMessage(), type: MessageType.HEARTBEAT, from: 2n, to: 1n, term: 9 });
  work();
  node.campaign();
  work();
  answer(MessageType.VOTE_RESP, {});
  work();
  answer(MessageType.APP_RESP, { index: 9 });
  notifier.awaitNewest();
  notifier.share();
  assert.equal(node.raft.log.committed, 9);
  assert.ok(work(5).every(({ commit }) => commit <= 5));
  assert.equal(notifier.isHeld, true);
  notifier.durable(7);
  assert.deepEqual(told(work(7)).at(-1), "append 7");
  notifier.durable(9);
  assert.equal(notifier.isHeld, false);
  assert.deepEqual(told(work(9)), ["append 9"]);
});

test("CommitNotifier: announces at once a write that a follower's client waits for (RA-04)", () => {
  const { node, notifier, work, answer } = setUp();
  node.propose(Buffer.from("a"));
  notifier.awaitNewest();
  work();
  answer(MessageType.APP_RESP, { index: 6 });
  notifier.share();
  assert.deepEqual(told(work(5)), ["append 6"]);
  assert.equal(notifier.isHeld, false);
});

test("CommitNotifier: announces other writes in the same iteration of the event loop (RA-03)", () => {
  const { node, notifier, work, answer, time } = setUp();
  node.propose(Buffer.from("a"));
  work();
  answer(MessageType.APP_RESP, { index: 6 });
  notifier.share();
  assert.deepEqual(told(work()), []);
  time.advance(0);
  assert.deepEqual(told(work()), ["append 6"]);
});
