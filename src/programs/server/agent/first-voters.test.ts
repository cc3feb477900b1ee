import assert from "node:assert/strict";
import { test } from "node:test";
import { readRecord } from "#fleet/record";
import { reasonToHold } from "./first-voters.ts";

const [VOTER, LEARNER] = [{ isLearner: false }, { isLearner: true }];
const FIRST = {
  ...{ currentRevision: 1, incarnation: "a", auth: { store: { revision: 1 } } },
  fleet: { record: (): string | undefined => undefined },
  members: () => [VOTER, LEARNER],
};

test("reasonToHold: only an empty fleet without a majority of its first hosts holds its clients", () => {
  const holds = (member: Partial<typeof FIRST>, expected = 3, size = 3): boolean =>
    reasonToHold({ ...FIRST, ...member }, { "bootstrap-expect": expected, size }) !== undefined;
  assert.equal(holds({}), true);
  assert.equal(holds({ members: () => [VOTER, VOTER] }), false);
  assert.equal(holds({ members: () => [VOTER, VOTER] }, 5, 5), true);
  assert.deepEqual([holds({}, 0), holds({}, 1), holds({}, 3, 1)], [false, false, false]);
  assert.equal(holds({ currentRevision: 2 }), false);
  assert.equal(holds({ auth: { store: { revision: 2 } } }), false);
  const resized = JSON.stringify({ ...readRecord(undefined, "a"), size: 1 });
  assert.equal(holds({ fleet: { record: () => resized } }), false);
});
