import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, chooseLeader } from "./choice.ts";

function candidate(id: bigint, priority: number, more: Partial<Candidate> = {}): Candidate {
  return { id, priority, healthyTimeouts: 3, failures: 0, hasResigned: false, ...more };
}

const chosen = (own: number, ...candidates: Candidate[]) => chooseLeader(own, candidates)?.id;

/** The election timeouts for which a candidate must be healthy. */
function waitOf(more: Partial<Candidate>): number {
  let healthyTimeouts = 0;
  while (chosen(1, candidate(2n, 5, { ...more, healthyTimeouts })) !== 2n) healthyTimeouts += 1;
  return healthyTimeouts;
}

test("chooseLeader: only a higher priority takes over, and the highest wins", () => {
  assert.equal(chosen(1), undefined);
  assert.equal(chosen(1, candidate(2n, 1), candidate(3n, 0)), undefined);
  assert.equal(chosen(0, candidate(2n, 0)), undefined);
  assert.equal(chosen(0, candidate(2n, 1)), 2n);
  assert.equal(chosen(1, candidate(2n, 2), candidate(3n, 9), candidate(4n, 5)), 3n);
  assert.equal(chosen(1, candidate(2n, 5), candidate(3n, 5, { healthyTimeouts: 9 })), 3n);
});

test("chooseLeader: a better candidate is waited for if it is nearly ready, and not if it backs off", () => {
  assert.equal(chosen(0, candidate(2n, 1), candidate(3n, 5, { healthyTimeouts: 0 })), undefined);
  assert.equal(chosen(0, candidate(2n, 1), candidate(3n, 5, { failures: 3 })), 2n);
});

test("chooseLeader: the wait grows with each failure after the first, and is long after a resignation", () => {
  const waits = [0, 1, 2, 3, 4, 5, 5_000].map((failures) => waitOf({ failures }));
  assert.deepEqual(waits, [3, 3, 12, 48, 192, 300, 300]);
  assert.equal(waitOf({ hasResigned: true }), 60);
  assert.equal(waitOf({ hasResigned: true, failures: 4 }), 192);
});
