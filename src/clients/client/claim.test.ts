import assert from "node:assert/strict";
import { test } from "node:test";
import { type Claim, type ClaimEvent, FREE, nextClaim } from "./claim.ts";

const ENTERED: ClaimEvent = { kind: "entered" };
const GRANTED: ClaimEvent = { kind: "granted" };
const GAVE_UP: ClaimEvent = { kind: "gaveUp" };
const created = (revision: number): ClaimEvent => wrote(0, revision, revision);
const inDoubt = (replaces: number): ClaimEvent => ({ kind: "mayHaveWritten", replaces });
const released = (createRevision: number): ClaimEvent => ({ kind: "released", createRevision });

function wrote(
  replaces: number,
  modRevision: number,
  createRevision = 5,
  sentIn = FREE,
): ClaimEvent {
  return { kind: "wrote", sentIn, replaces, modRevision, createRevision };
}

const after = (events: ClaimEvent[]): Claim => events.reduce(nextClaim, FREE);
const HELD = [ENTERED, created(5), GRANTED];

const STATES: [string, ClaimEvent[], Claim["state"]][] = [
  ["the only waiter gives up", [ENTERED, created(5), GAVE_UP], "free"],
  ["one of two waiters gives up", [ENTERED, ENTERED, GAVE_UP], "waiting"],
  ["a second call gives up beside the holder", [...HELD, ENTERED, wrote(5, 6), GAVE_UP], "held"],
  ["a second call times out beside the holder", [...HELD, ENTERED, inDoubt(0), GAVE_UP], "held"],
  ["the holder releases", [...HELD, released(5)], "free"],
  ["the holder releases while a call waits", [...HELD, ENTERED, released(5)], "waiting"],
  ["a call finds the holder's key gone", [...HELD, ENTERED, created(7)], "waiting"],
  ["a grant overtakes the creation", [ENTERED, ENTERED, wrote(5, 6), GRANTED, created(5)], "held"],
  ["a grant overtakes an older key's creation", [ENTERED, ...HELD, created(3), GAVE_UP], "held"],
  ["a restore took the holder's key", [...HELD, ENTERED, wrote(0, 3, 3, after(HELD))], "waiting"],
  ["a grant overtakes a release", [...HELD, ENTERED, created(7), GRANTED, released(5)], "held"],
];

for (const [name, events, state] of STATES) {
  test(`nextClaim: ${name} → ${state}`, () => assert.equal(after(events).state, state));
}

const WRITES: [string, ClaimEvent[], Claim["modRevision"], boolean][] = [
  ["its own key is rewritten", [created(5), wrote(5, 6)], 6, true],
  ["another session's key is adopted", [wrote(5, 6)], 6, false],
  ["another session wrote in between", [created(5), wrote(6, 7)], 7, false],
  ["a creation is in doubt", [inDoubt(0)], "unknown", true],
  ["an adoption is in doubt", [inDoubt(5)], "unknown", false],
  ["a key is found after a creation in doubt", [inDoubt(0), wrote(5, 6)], 6, true],
];

for (const [name, events, modRevision, isCreator] of WRITES) {
  test(`nextClaim: ${name} → withdraws as ${isCreator ? "creator" : "adopter"}`, () => {
    const claim = after([ENTERED, ...events, GAVE_UP]);
    assert.deepEqual([claim.modRevision, claim.isCreator], [modRevision, isCreator]);
  });
}

test("nextClaim: three calls and their responses in any order → no assertion fails", () => {
  const ofWaiters = [GRANTED, GAVE_UP, created(5), created(7), wrote(5, 6), inDoubt(0), inDoubt(5)];
  const seen = new Map([[JSON.stringify(FREE), FREE]]);
  for (const claim of seen.values()) {
    const events = [released(0), released(5), released(7)];
    if (claim.waiters < 3) events.push(ENTERED);
    if (claim.waiters > 0) events.push(...ofWaiters);
    for (const event of events) {
      const next = nextClaim(claim, event);
      seen.set(JSON.stringify(next), next);
    }
  }
  assert.equal(new Set([...seen.values()].map(({ state }) => state)).size, 3);
});

test("nextClaim: a call ends its wait twice → an assertion fails", () => {
  assert.throws(() => after([...HELD, GAVE_UP]), /does not wait for/);
});
