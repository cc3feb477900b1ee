import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import { MEMBERS_MAX } from "./watermarks.ts";
import { RollbackDetector, type RollbackDetectorView } from "./rollback-detector.ts";

const IDS = [1n, 2n];

/** Two members, whose messages arrive at once. */
function pair(
  isRemoved: (id: bigint) => boolean = () => false,
  isStrict = false,
  membership = IDS.map((id) => ({ id, isVoter: true })),
  listedVoters: readonly bigint[] = [],
) {
  const views = new Map<bigint, RollbackDetectorView>();
  const members = new Map<bigint, RollbackDetector>();
  const deliver = (message: Message): void => {
    const from = members.get(message.from) as RollbackDetector;
    if (from.sends(message)) members.get(message.to)?.takes(message);
  };
  for (const id of IDS) {
    const view = { term: 6, votedTerm: 6, lastTerm: 6, lastIndex: 3, committed: 3, applied: 3 };
    views.set(id, { ...view, isLeader: false, isLeaderOnDisk: false });
    const detector = new RollbackDetector({
      id,
      bootEpoch: { epoch: isStrict ? 2 : 1, nonce: Number(id), base: 0 },
      watermarks: [],
      protection: isStrict ? "strict" : "detect",
      nowMs: 0,
      waitMs: () => 300,
      view: () => views.get(id) as RollbackDetectorView,
      others: () => membership.filter((other) => other.id !== id),
      voterLists: () => [],
      isRemoved,
      mayBeForeign: () => false,
      listedVoters,
      send: deliver,
      save: () => Promise.resolve(true),
      onNewBootEpoch: () => undefined,
      proven: () => undefined,
    });
    members.set(id, detector);
  }
  return { members, views, deliver };
}

// Regression (seed 2634): a leader elected by the two other members was killed before its own vote
// reached its slow disk, and was then treated as rolled back.
test("RollbackDetector: a leader reports its term to peers as durable only once its vote for itself is on disk", async () => {
  const { members, views, deliver } = pair();
  const [one, two] = IDS.map((id) => members.get(id) as RollbackDetector) as [
    RollbackDetector,
    RollbackDetector,
  ];
  for (const detector of [one, two]) detector.tick(0);
  await new Promise(setImmediate);
  assert.deepEqual([one.missing, two.missing], [[], []]);
  const leads = {
    ...(views.get(1n) as RollbackDetectorView),
    term: 7,
    votedTerm: 7,
    isLeader: true,
  };
  const says = (type: number): void =>
    deliver({ ...emptyRaftMessage(), type, from: 1n, to: 2n, term: 7 });
  views.set(1n, leads);
  for (const type of [MessageType.HEARTBEAT, MessageType.APP]) says(type);
  assert.equal(two.watermarks.of(1n).term, 0);
  views.set(1n, { ...leads, isLeaderOnDisk: true });
  says(MessageType.HEARTBEAT);
  assert.deepEqual([two.watermarks.of(1n).term, two.watermarks.of(1n).votedTerm], [7, 7]);
});

// Regression: replaced members' IDs were never forgotten, so the 256th member could not be tracked.
// Its boot epoch (start counter) looked new in every message, which caused endless handshakes.
test("RollbackDetector: removed members are forgotten, so that a full watermark table admits new ones", async () => {
  const { members, deliver } = pair((id) => id > 2n);
  const [one, two] = IDS.map((id) => members.get(id) as RollbackDetector) as [
    RollbackDetector,
    RollbackDetector,
  ];
  const old = { nonce: 1, base: 0, term: 1, votedTerm: 1, ackTerm: 0, match: 0, stable: 0 };
  for (let id = 3n; one.watermarks.all().length < MEMBERS_MAX; id += 1n) {
    one.watermarks.merge({ ...old, id, epoch: 1 });
  }
  one.forgetRemoved();
  assert.deepEqual(one.watermarks.all(), []);
  two.watermarks.merge({ ...old, id: 3n, epoch: 2 });
  for (const detector of [one, two]) detector.tick(0);
  await new Promise(setImmediate);
  deliver({ ...emptyRaftMessage(), type: MessageType.HEARTBEAT, from: 2n, to: 1n, term: 7 });
  assert.deepEqual(one.missing, []);
  assert.equal(one.watermarks.of(3n).epoch, 0, "others may know them still");
});

test("RollbackDetector: silentMs is the time since a peer's last response", async () => {
  const { members, deliver } = pair();
  const [one, two] = IDS.map((id) => members.get(id) as RollbackDetector) as [
    RollbackDetector,
    RollbackDetector,
  ];
  for (const detector of [one, two]) detector.tick(0);
  await new Promise(setImmediate);
  const answers = () =>
    deliver({ ...emptyRaftMessage(), type: MessageType.HEARTBEAT_RESP, from: 2n, to: 1n, term: 6 });
  assert.equal(one.silentMs(2n), Number.POSITIVE_INFINITY);
  answers();
  for (const nowMs of [500, 1_000]) {
    one.tick(nowMs);
    assert.equal(one.silentMs(2n), 500);
    answers();
    assert.equal(one.silentMs(2n), 0);
  }
});

// Regression: restarted members of a healthy cluster logged every 10 s that they were waiting.
test("RollbackDetector: with strict protection, a restarted member may campaign only once its log is as long as its peers'", async () => {
  const { members, views } = pair(undefined, true);
  const [one, two] = IDS.map((id) => members.get(id) as RollbackDetector) as [
    RollbackDetector,
    RollbackDetector,
  ];
  views.set(2n, { ...(views.get(2n) as RollbackDetectorView), lastIndex: 5 });
  assert.equal(one.isSuspect, true);
  for (const detector of [one, two]) detector.tick(0);
  await new Promise(setImmediate);
  assert.deepEqual([one.missing, two.missing], [[], []]);
  assert.deepEqual([one.isSuspect, two.isSuspect], [true, false]);
  views.set(1n, { ...(views.get(1n) as RollbackDetectorView), lastIndex: 5 });
  assert.equal(one.isSuspect, false);
});

test("RollbackDetector: with strict protection, the only voter may campaign until it learns of another or is quarantined", () => {
  const others = [{ id: 2n, isVoter: false }];
  const one = pair(undefined, true, others).members.get(1n) as RollbackDetector;
  assert.equal(one.mayCampaign, true);
  others.push({ id: 3n, isVoter: true });
  assert.deepEqual([one.mayCampaign, one.mayVote], [false, false]);
  others.pop();
  one.silence();
  assert.equal(one.mayCampaign, false);
});

test("RollbackDetector: an acknowledged index that commits later is stable from the next heartbeat", async () => {
  const { members, views, deliver } = pair();
  for (const detector of members.values()) detector.tick(0);
  await new Promise(setImmediate);
  const stable = () => members.get(1n)?.watermarks.of(2n).stable;
  const leads = { ...(views.get(1n) as RollbackDetectorView), isLeader: true };
  const message = { ...emptyRaftMessage(), term: 6 };
  views.set(1n, { ...leads, committed: 2 });
  deliver({ ...message, type: MessageType.APP_RESP, from: 2n, to: 1n, index: 3 });
  assert.equal(stable(), 2);
  views.set(1n, { ...leads, committed: 4 });
  deliver({ ...message, type: MessageType.HEARTBEAT, from: 1n, to: 2n });
  assert.equal(stable(), 3);
});

test("RollbackDetector: strict, and a second voter restarts before it has any data → it votes for the first", async () => {
  const { members, views, deliver } = pair(() => false, true, [], [1n]);
  const empty = { term: 0, votedTerm: 0, lastTerm: 0, lastIndex: 0, committed: 0, applied: 0 };
  views.set(2n, { ...views.get(2n), ...empty });
  const joiner = members.get(2n) as RollbackDetector;
  assert.deepEqual(joiner.missing, [1n]);
  deliver({ ...emptyRaftMessage(), type: MessageType.HELLO, from: 1n, to: 2n });
  await new Promise(setImmediate);
  const vote = {
    ...emptyRaftMessage(),
    type: MessageType.VOTE,
    from: 1n,
    to: 2n,
    term: 7,
    logTerm: 6,
  };
  assert.deepEqual(
    [2, 3].map((index) => joiner.takes({ ...vote, index })),
    [false, true],
  );
});

for (const isQuarantined of [false, true]) {
  test(`RollbackDetector: a handshake response ${isQuarantined ? "from quarantine omits" : "has"} the watermarks of third members`, async () => {
    const [one, two] = pair().members.values();
    const acknowledged = { term: 1, votedTerm: 1, ackTerm: 1, match: 40, stable: 40 };
    one.watermarks.merge({ ...acknowledged, id: 3n, epoch: 1, nonce: 1, base: 0 });
    if (isQuarantined) one.silence();
    two.start();
    await new Promise(setImmediate);
    assert.deepEqual([two.missing, two.watermarks.of(3n).match], [[], isQuarantined ? 0 : 40]);
  });
}
