import assert from "node:assert/strict";
import { test } from "node:test";
import type { Retention } from "#member";
import { fingerprint } from "./fingerprints.ts";
import { retentionOfVoters } from "./voters-compaction.ts";

const SPACE = { mode: "space", periodMs: 300_000 } as const;
const DAILY = { mode: "space", periodMs: 86_400_000 } as const;
const OFF = { mode: "off" } as const;

/** `others` has undefined for a voter that is down. */
function shown(others: (Retention | undefined)[], hasCompactedForSpace = true) {
  const settings = others.map((one) => one && { "--auto-compaction-retention": fingerprint(one) });
  return retentionOfVoters(settings, { isVoter: true, hasCompactedForSpace, candidates: [SPACE] });
}

test("retentionOfVoters: most voters compact for space → only with the retention that they have", () => {
  assert.deepEqual(shown([SPACE, SPACE]), SPACE);
  assert.equal(shown([DAILY, DAILY]), undefined);
  assert.equal(shown([SPACE, OFF]), undefined);
});

test("retentionOfVoters: two voters, or one of three down → the member's own store decides", () => {
  for (const others of [[SPACE], [SPACE, undefined]]) {
    assert.deepEqual(shown(others), SPACE);
    assert.equal(shown(others, false), undefined);
  }
  assert.equal(shown([]), undefined);
  assert.equal(shown([SPACE, undefined, undefined, undefined]), undefined);
});
