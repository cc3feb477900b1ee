import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyRaftMessage, MessageType } from "#wire";
import { VoteGuard } from "./vote-guard.ts";

const CANDIDATE = { ...emptyRaftMessage(), type: MessageType.VOTE, term: 3, logTerm: 2, index: 20 };

function guardOf(id: bigint, voters: readonly bigint[], applied: number, committed = applied) {
  return new VoteGuard({
    id,
    bootEpoch: { epoch: 2, nonce: 1, base: 0 },
    protection: "strict",
    nowMs: 0,
    waitMs: () => 0,
    view: () => ({ term: 2, lastTerm: 2, lastIndex: committed, committed, applied }),
    voters: () => voters,
    others: () => voters.flatMap((other) => (other === id ? [] : { id: other, isVoter: true })),
  });
}

/** Whether member 1, which still lists 1, 2 and 3, votes after these responses of member 2. */
function votesAfter(...responses: VoteGuard[]): boolean {
  const guard = guardOf(1n, [1n, 2n, 3n], 10);
  for (const peer of responses)
    guard.compared({ ...emptyRaftMessage(), ...peer.describe(), from: 2n });
  return guard.mayHelpElect(CANDIDATE);
}

test("VoteGuard: a peer has applied the removal of the missing voter → the member votes", () => {
  assert.equal(votesAfter(guardOf(2n, [1n, 2n, 3n], 20)), false);
  assert.equal(votesAfter(guardOf(2n, [1n, 2n], 20)), true);
});

test("VoteGuard: the missing voter was replaced → the member waits for the new one", () => {
  assert.equal(votesAfter(guardOf(2n, [1n, 2n, 4n], 20)), false);
});

test("VoteGuard: a peer's list is older, or lacks the member → it does not count", () => {
  assert.equal(votesAfter(guardOf(2n, [1n, 2n], 5)), false);
  assert.equal(votesAfter(guardOf(2n, [2n], 20)), false);
});

test("VoteGuard: a peer replays its log → its list counts only from a later response", () => {
  const replaying = guardOf(2n, [1n, 2n], 15, 20);
  assert.equal(votesAfter(replaying), false);
  assert.equal(votesAfter(replaying, guardOf(2n, [1n, 2n], 20)), true);
});

test("VoteGuard: the candidate lacks entries of the peer with the newer list → no vote", () => {
  assert.equal(votesAfter(guardOf(2n, [1n, 2n], 21)), false);
});
