import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyRaftMessage, MessageType } from "#wire";
import { VoteGuard } from "./vote-guard.ts";

const CANDIDATE = { ...emptyRaftMessage(), type: MessageType.VOTE, term: 3, logTerm: 2, index: 20 };

/** The voters at each index. The first index is applied, and the log ends at the last. */
type Log = Record<number, bigint[]>;

function guardOf(id: bigint, log: Log) {
  const lists = Object.entries(log).map(([index, voters]) => ({ index: Number(index), voters }));
  return new VoteGuard({
    id,
    bootEpoch: { epoch: 2, nonce: 1, base: 0 },
    protection: "strict",
    nowMs: 0,
    waitMs: () => 0,
    view: () => ({ term: 2, lastTerm: 2, lastIndex: lists.at(-1).index }),
    voterLists: () => lists,
    others: () => lists[0].voters.flatMap((one) => (one === id ? [] : { id: one, isVoter: true })),
  });
}

const TWO = [1n, 2n];
const THREE = [1n, 2n, 3n];

/** Only member 2 responds to member 1. */
const CASES: [string, own: Log, peer: Log, votes: boolean][] = [
  ["both list a third voter", { 10: THREE }, { 20: THREE }, false],
  ["the peer has applied its removal", { 10: THREE }, { 20: TWO }, true],
  ["the peer has only logged its removal", { 10: THREE }, { 10: THREE, 20: TWO }, false],
  ["the peer has applied its replacement", { 10: THREE }, { 20: [1n, 2n, 4n] }, false],
  ["the peer has logged its replacement", { 10: THREE }, { 15: TWO, 20: [1n, 2n, 4n] }, false],
  ["the peer's list is older", { 10: THREE }, { 5: TWO }, false],
  ["the peer's list lacks the member", { 10: THREE }, { 20: [2n, 4n] }, false],
  ["the candidate lacks the peer's last entry", { 10: THREE }, { 21: TWO }, false],
  ["both list two voters", { 10: TWO }, { 20: TWO }, true],
  ["the peer has logged a third voter", { 10: TWO }, { 10: TWO, 20: THREE }, false],
  ["the member has logged a third voter", { 10: TWO, 11: THREE }, { 10: TWO }, false],
  ["the peer replays a list that has ended", { 10: TWO }, { 5: TWO, 6: THREE, 7: TWO }, true],
];

for (const [name, own, peer, votes] of CASES) {
  test(`VoteGuard, strict: ${name} → the member ${votes ? "votes" : "waits"}`, () => {
    const guard = guardOf(1n, own);
    guard.compared({ ...emptyRaftMessage(), ...guardOf(2n, peer).describe(), from: 2n });
    assert.equal(guard.mayHelpElect(CANDIDATE), votes);
  });
}

test("VoteGuard, strict: a peer sends no lists → the member goes by its own", () => {
  const guard = guardOf(1n, { 10: TWO });
  guard.compared({ ...emptyRaftMessage(), from: 2n, rejectHint: 2, logTerm: 2, index: 20 });
  assert.equal(guard.mayHelpElect(CANDIDATE), true);
});

test("VoteGuard, strict: the peer has logged a third voter → the member names it as missing", () => {
  const guard = guardOf(1n, { 10: TWO });
  const peer = guardOf(2n, { 10: TWO, 20: THREE });
  guard.compared({ ...emptyRaftMessage(), ...peer.describe(), from: 2n });
  assert.deepEqual(guard.missing, [3n]);
});

test("VoteGuard, bootstrap: an etcd voter → it is awaited until it campaigns with an empty log", () => {
  const guard = new VoteGuard({
    ...{ id: 1n, bootEpoch: { epoch: 1, nonce: 1, base: 0 }, nowMs: 0, waitMs: () => 0 },
    protection: "detect",
    beganEmpty: true,
    view: () => ({ term: 1, lastTerm: 1, lastIndex: 3 }),
    voterLists: () => [{ index: 3, voters: THREE }],
    others: () => [2n, 3n].map((id) => ({ id, isVoter: true })),
  });
  guard.compared({ ...emptyRaftMessage(), from: 2n });
  assert.equal(guard.mayHelpElect({ ...CANDIDATE, from: 3n }), true, "etcd with data gets a vote");
  assert.deepEqual([guard.missingAtBootstrap, guard.mayCampaign], [[3n], false]);
  assert.equal(guard.mayHelpElect({ ...CANDIDATE, from: 3n, logTerm: 1, index: 3 }), true);
  assert.deepEqual([guard.missingAtBootstrap, guard.mayCampaign], [[], true]);
});
