import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import { MessageType, withEntryDigest } from "#wire";
import { Consistency, REPORT_ENTRIES, RESYNC_RETRY_MS } from "./consistency.ts";
import { UnresolvedMismatches } from "./unresolved-mismatches.ts";
import { CHAIN_ENTRIES, StateChain } from "./state-chain.ts";

const UNDECIDED_MS_MAX = 2_000;

function setUp(voters: readonly bigint[] = [1n, 2n, 3n], backend = new MemoryBackend()) {
  const state = {
    chain: new StateChain(0, undefined),
    unresolvedMismatches: new UnresolvedMismatches(backend, () => void backend.commit()),
    needStores: [] as bigint[],
    isLeader: true,
    isAllStopped: false,
    quarantined: [] as bigint[],
    done: [] as string[],
  };
  const consistency = new Consistency({
    id: 1n,
    chain: () => state.chain,
    unresolvedMismatches: () => state.unresolvedMismatches,
    needsStore: (id) => state.needStores.includes(id),
    isLeader: () => state.isLeader,
    undecidedMsMax: () => UNDECIDED_MS_MAX,
    members: () => voters.map((id) => ({ id, isVoter: true })),
    quarantined: () => state.quarantined,
    isAllStopped: () => state.isAllStopped,
    resume: () => void state.done.push("resume"),
    raise: (id) => void state.done.push(`raise ${id}`),
    transferLeadership: (to) => void state.done.push(`hand over ${to.join()}`),
    resync: (id) => void state.done.push(`resync ${id}`),
    diverged: (id, { after, upTo }) => void state.done.push(`note ${id} in ${after} to ${upTo}`),
    note: ({ kind }) => void state.done.push(`note ${kind}`),
  });
  return { consistency, state };
}

function apply(chain: StateChain, to: number, checksum = 1): StateChain {
  for (let index = chain.index + 1; index <= to; index += 1) {
    chain.row(checksum, 10);
    chain.applied(index, 1);
  }
  return chain;
}

const actions = (done: readonly string[]) => done.filter((line) => !line.startsWith("note"));

test("Consistency: the cluster-wide alarm is cleared only after every voter has agreed since it was raised", () => {
  const { consistency, state } = setUp();
  consistency.reported(3n, apply(state.chain, 10).current);
  state.isAllStopped = true;
  consistency.reported(2n, apply(state.chain, 11).current);
  consistency.tick(0);
  assert.deepEqual(state.done, []);
  consistency.reported(3n, state.chain.current);
  consistency.tick(50);
  assert.deepEqual(state.done, ["resume"]);

  const alone = setUp([1n]);
  alone.state.isAllStopped = true;
  alone.consistency.tick(0);
  assert.deepEqual(alone.state.done, []);
});

// Regression: a divergent leader and a silent member that had matched it before the divergence were
// counted as a majority against the third, correct member.
test("Consistency: a digest match at an index before another member's mismatch does not count toward a majority", () => {
  const { consistency, state } = setUp();
  const right = apply(new StateChain(0, undefined), 10);
  apply(apply(state.chain, 10), 20, 2);
  consistency.reported(2n, right.current);
  consistency.reported(3n, apply(right, 20).current);
  consistency.tick(0);
  assert.deepEqual(state.done, []);
  assert.equal(consistency.isAttested(20, 9n), false);
  assert.equal(consistency.hasUnresolvedMismatch, true);
  consistency.reported(2n, right.current);
  consistency.tick(50);
  assert.deepEqual(actions(state.done), ["raise 1", "hand over 2,3"]);
});

test("Consistency: isAttested holds once a quorum, excluding the snapshot's recipient, has confirmed the digest at the index", () => {
  const { consistency, state } = setUp();
  apply(state.chain, 10);
  assert.equal(consistency.isAttested(10, 3n), false);
  consistency.reported(2n, state.chain.current);
  assert.equal(consistency.isAttested(10, 3n), true);
  assert.equal(consistency.isAttested(10, 2n), false, "who is given it is not asked");
  apply(state.chain, 11);
  assert.equal(consistency.isAttested(11, 3n), false);
  assert.equal(consistency.hasUnresolvedMismatch, false);
});

// Regression: append responses can report an older index than the previous heartbeat response. Each
// one erased the mismatch, and the divergent leader's store was sent to a peer.
test("Consistency: an older matching report does not erase a mismatch, and writes stop after the timeout", () => {
  const { consistency, state } = setUp();
  const right = apply(new StateChain(0, undefined), 10);
  const before = right.current;
  apply(apply(state.chain, 10), 20, 2);
  apply(right, 20);
  for (let nowMs = 0; nowMs < UNDECIDED_MS_MAX; nowMs += 100) {
    consistency.reported(3n, right.current);
    consistency.tick(nowMs);
    consistency.reported(3n, before);
    consistency.tick(nowMs + 50);
    assert.equal(consistency.hasUnresolvedMismatch, true);
  }
  assert.deepEqual(actions(state.done), []);
  consistency.tick(UNDECIDED_MS_MAX);
  assert.deepEqual(actions(state.done), ["raise 0"]);
});

test("Consistency: an older report does not lower the index up to which a member has matched", () => {
  const { consistency, state } = setUp();
  apply(state.chain, 20);
  consistency.reported(2n, state.chain.current);
  consistency.reported(2n, state.chain.at(10) as never);
  assert.equal(consistency.isAttested(20, 3n), true);
});

// Regression: a divergent leader was contradicted by one follower, lost leadership, was re-elected
// by the other, lagging one, and sent it its store. The wrong state then had a majority.
test("Consistency: a mismatch survives loss of leadership, until a majority confirms this member's state", () => {
  const { consistency, state } = setUp();
  const right = apply(new StateChain(0, undefined), 10);
  const lagging = right.current;
  apply(apply(state.chain, 10), 20, 2);
  consistency.reported(3n, apply(right, 20).current);
  state.isLeader = false;
  consistency.tick(0);
  state.isLeader = true;
  consistency.reported(2n, lagging);
  consistency.tick(50);
  assert.equal(consistency.hasUnresolvedMismatch, true);
  assert.equal(consistency.isAttested(20, 2n), false);
  state.needStores.push(2n);
  assert.equal(consistency.isUncontested(20, 2n), false, "who contradicted it is not asked");
  consistency.reported(2n, state.chain.current);
  assert.equal(consistency.hasUnresolvedMismatch, false, "two of three have one state");
});

test("Consistency: a digest mismatch is resolved when the peer agrees, is quarantined or removed, or the store is replaced", () => {
  const ends: ((set: ReturnType<typeof setUp>, members: bigint[]) => void)[] = [
    ({ consistency, state }) => consistency.reported(3n, state.chain.current),
    ({ state }) => state.quarantined.push(3n),
    (_, members) => void members.pop(),
    ({ state }) =>
      void (state.unresolvedMismatches = new UnresolvedMismatches(
        new MemoryBackend(),
        () => undefined,
      )),
  ];
  for (const end of ends) {
    const members = [1n, 2n, 3n];
    const set = setUp(members);
    const { consistency, state } = set;
    apply(state.chain, 10);
    consistency.reported(3n, { index: 10, a: 1, b: 1 });
    state.isLeader = false;
    consistency.tick(0);
    state.isLeader = true;
    assert.equal(consistency.hasUnresolvedMismatch, true);
    end(set, members);
    assert.equal(consistency.hasUnresolvedMismatch, false);
  }
});

// Regression: mismatches were kept only in memory. A divergent leader restarted while the only
// member that had contradicted it was partitioned, and sent its store to a lagging member.
test("Consistency: a mismatch survives a restart, until the peer agrees", async () => {
  const storage = new StableStorage();
  const backend = new MemoryBackend({ storage });
  const before = setUp([1n, 2n, 3n], backend);
  apply(before.state.chain, 10);
  before.consistency.reported(3n, { index: 10, a: 1, b: 1 });
  before.consistency.tick(0);
  await new Promise(setImmediate);
  const { consistency, state } = setUp([1n, 2n, 3n], new MemoryBackend({ storage }));
  apply(state.chain, 10);
  consistency.tick(0);
  assert.equal(consistency.hasUnresolvedMismatch, true);
  consistency.reported(3n, state.chain.current);
  assert.equal(consistency.hasUnresolvedMismatch, false);
  assert.deepEqual(state.unresolvedMismatches.ids, []);
});

test("Consistency: isUncontested holds only when every other voter agrees, is quarantined, or needs a snapshot without having differed", () => {
  const { consistency, state } = setUp([1n, 2n, 3n, 4n]);
  apply(state.chain, 10);
  const isUncontested = () => consistency.isUncontested(10, 3n);
  state.needStores.push(3n, 4n);
  assert.equal(isUncontested(), false, "2 has not been heard");
  consistency.reported(2n, state.chain.current);
  assert.equal(isUncontested(), true);
  state.needStores.pop();
  assert.equal(isUncontested(), false, "4 may come to another state yet");
  state.needStores.push(4n);
  consistency.reported(4n, { index: 7, a: 1, b: 1 });
  assert.equal(isUncontested(), false, "4 has contradicted");
  state.quarantined.push(4n);
  assert.equal(isUncontested(), true, "4 was found wrong");
});

// Regression: a member mismatched the digest on an entry of a since-removed leader. No majority had
// the whole log, so its store was never sent and nothing could be committed.
test("Consistency: a mismatch with an entry's digest is resolved once no remaining voter can contest the state", () => {
  const members = [1n, 2n, 3n, 4n, 5n];
  const { consistency, state } = setUp(members);
  state.isLeader = false;
  apply(state.chain, 10);
  consistency.entry(withEntryDigest(Buffer.from([0x22, 0]), { index: 5, a: 1, b: 1 }));
  state.isLeader = true;
  state.needStores.push(3n, 4n);
  consistency.reported(2n, state.chain.current);
  assert.equal(consistency.hasUnresolvedMismatch, true, "5 may have been that leader");
  members.pop();
  assert.equal(consistency.hasUnresolvedMismatch, false);
});

test("Consistency: a mismatch with an entry's digest is resolved when a majority matches at or after that index", () => {
  const { consistency, state } = setUp();
  state.isLeader = false;
  apply(state.chain, 10);
  consistency.entry(withEntryDigest(Buffer.from([0x22, 0]), { index: 5, a: 1, b: 1 }));
  state.isLeader = true;
  assert.equal(consistency.hasUnresolvedMismatch, true);
  consistency.reported(2n, state.chain.at(4) as never);
  assert.equal(consistency.hasUnresolvedMismatch, true, "it may differ from there on");
  consistency.reported(2n, state.chain.at(7) as never);
  assert.equal(consistency.hasUnresolvedMismatch, false);
});

test("Consistency: a divergent follower gets its own CORRUPT alarm, and is sent the leader's store until the alarm is cleared", () => {
  const { consistency, state } = setUp();
  apply(state.chain, 10);
  const wrong = apply(new StateChain(0, undefined), 10, 2);
  consistency.reported(2n, state.chain.current);
  consistency.reported(3n, wrong.current);
  consistency.tick(0);
  assert.deepEqual(actions(state.done), ["raise 3"]);
  state.quarantined = [3n];
  consistency.tick(50);
  consistency.tick(100);
  assert.deepEqual(actions(state.done), ["raise 3", "resync 3"], "once for now");
  consistency.tick(50 + RESYNC_RETRY_MS);
  assert.deepEqual(actions(state.done), ["raise 3", "resync 3", "resync 3"]);
  state.quarantined = [];
  consistency.tick(20_000);
  assert.deepEqual(actions(state.done), ["raise 3", "resync 3", "resync 3"], "compared again");
  consistency.reported(3n, state.chain.current);
  consistency.tick(20_050);
  assert.equal(actions(state.done).length, 3);
});

test("Consistency: a divergent leader quarantines itself and transfers leadership to the majority", () => {
  const { consistency, state } = setUp();
  apply(state.chain, 10, 2);
  const right = apply(new StateChain(0, undefined), 10);
  consistency.reported(2n, right.current);
  consistency.reported(3n, right.current);
  consistency.tick(0);
  assert.equal(consistency.isSuspect, true);
  assert.deepEqual(actions(state.done), ["raise 1", "hand over 2,3"]);
  consistency.storeReplaced();
  assert.equal(consistency.isSuspect, false);
});

test("Consistency: reports ahead of the applied index, or too old to compare, cause no mismatch", () => {
  const { consistency, state } = setUp();
  apply(state.chain, 10);
  const ahead = apply(new StateChain(0, undefined), 20, 1);
  consistency.reported(2n, ahead.current);
  consistency.tick(0);
  apply(state.chain, 20);
  consistency.tick(50);
  apply(state.chain, CHAIN_ENTRIES + 20);
  consistency.reported(3n, { index: 12, a: 99, b: 99 });
  consistency.tick(100);
  assert.deepEqual(state.done, []);
});

test("Consistency: without a majority digest writes stop, at once on a split or after a timeout if voters are silent", () => {
  const two = setUp([1n, 2n]);
  apply(two.state.chain, 10);
  two.consistency.reported(2n, { index: 10, a: 1, b: 1 });
  two.consistency.tick(0);
  assert.deepEqual(actions(two.state.done), ["raise 0"]);
  const three = setUp();
  apply(three.state.chain, 10);
  three.consistency.reported(2n, { index: 10, a: 1, b: 1 });
  three.consistency.tick(0);
  assert.deepEqual(actions(three.state.done), []);
  three.consistency.tick(UNDECIDED_MS_MAX);
  assert.deepEqual(actions(three.state.done), ["raise 0"]);
});

test("Consistency: a single member whose digest differs from the one in its log stops writes", () => {
  const { consistency, state } = setUp([1n]);
  apply(state.chain, 10);
  const entry = Buffer.from([0x22, 0]);
  consistency.entry(withEntryDigest(entry, state.chain.at(5) as never));
  consistency.entry(entry);
  assert.deepEqual(state.done, []);
  consistency.entry(withEntryDigest(entry, { index: 5, a: 1, b: 1 }));
  assert.deepEqual(actions(state.done), ["raise 0"]);
});

test("Consistency: append responses carry the state digest at a rounded index, heartbeat responses the latest digest, and an unknown digest is not sent", () => {
  const { consistency, state } = setUp();
  apply(state.chain, REPORT_ENTRIES + 7);
  assert.equal(consistency.report(MessageType.APP_RESP)?.index, REPORT_ENTRIES);
  assert.equal(consistency.report(MessageType.HEARTBEAT_RESP)?.index, REPORT_ENTRIES + 7);
  state.chain = new StateChain(9, undefined);
  assert.equal(consistency.report(MessageType.APP_RESP), undefined);
  assert.equal(consistency.entryDigest(), undefined);
});

test("Consistency: a member that does not know its state digest adopts the first digest that a log entry carries", () => {
  const { consistency, state } = setUp();
  const leader = apply(new StateChain(0, undefined), 30);
  state.chain = apply(new StateChain(20, undefined), 30);
  consistency.entry(withEntryDigest(Buffer.from([0x22, 0]), leader.at(25) as never));
  assert.equal(state.chain.agrees(leader.current), true);
});

/** A leader whose store came from etcd and so has no state digest. `right` has the correct ones. */
function setUpUnknowing(voters?: readonly bigint[]) {
  const set = setUp(voters);
  set.state.chain = apply(new StateChain(20, undefined), 30);
  return { ...set, right: apply(new StateChain(0, undefined), 30) };
}

// Regression: the leader logged a made-up digest, and members with the right one were blamed.
test("Consistency: a leader with an unknown digest attaches none, and adopts a peer's after all voters respond", () => {
  const { consistency, state, right } = setUpUnknowing();
  consistency.reported(3n, undefined);
  consistency.tick(0);
  assert.equal(consistency.entryDigest(), undefined, "2 may know, and is away");
  consistency.reported(2n, right.at(25));
  consistency.tick(50);
  assert.deepEqual(consistency.entryDigest(), right.current);
  consistency.tick(60_000);
  assert.deepEqual(state.done, []);
});

test("Consistency: if no voter knows the digest, the leader starts a new chain after all have responded", () => {
  const three = setUpUnknowing();
  three.consistency.reported(2n, undefined);
  three.consistency.tick(0);
  assert.equal(three.consistency.entryDigest(), undefined);
  three.consistency.reported(3n, undefined);
  three.consistency.tick(50);
  assert.equal(three.consistency.entryDigest()?.index, 30);
  const alone = setUpUnknowing([1n]);
  alone.consistency.tick(0);
  assert.equal(alone.consistency.entryDigest()?.index, 30);
});

// etcd compares no state digests, so members may have diverged while an etcd member was leader.
test("Consistency: a leader with an unknown digest stops writes if the others disagree with each other", () => {
  const { consistency, state, right } = setUpUnknowing();
  const wrong = apply(new StateChain(0, undefined), 30, 2);
  const report = () => {
    consistency.reported(2n, right.current);
    consistency.reported(3n, wrong.current);
  };
  report();
  consistency.tick(0);
  report();
  consistency.tick(50);
  assert.deepEqual(actions(state.done), ["raise 0"]);
});

test("Consistency: a leader with an unknown digest does not adopt that of a quarantined member", () => {
  const { consistency, state, right } = setUpUnknowing();
  state.quarantined = [3n];
  consistency.reported(2n, undefined);
  consistency.reported(3n, apply(new StateChain(0, undefined), 30, 2).current);
  consistency.tick(0);
  assert.equal(consistency.entryDigest(), undefined);
  consistency.reported(2n, right.current);
  consistency.tick(50);
  assert.deepEqual(consistency.entryDigest(), right.current);
});
