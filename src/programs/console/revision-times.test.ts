import assert from "node:assert/strict";
import { test } from "node:test";
import { RevisionTimes } from "./revision-times.ts";

test("RevisionTimes: a revision lies between two sightings, and a restore forgets them", () => {
  const times = new RevisionTimes();
  times.note(5, 0, 1);
  times.note(5, 100, 101);
  times.note(9, 200, 201);
  times.note(8, 199, 202);
  assert.deepEqual(
    [5, 6, 9, 10].map((revision) => times.timeOf(revision)),
    [
      { afterMs: undefined, beforeMs: 1 },
      { afterMs: 100, beforeMs: 201 },
      { afterMs: 100, beforeMs: 201 },
      undefined,
    ],
  );
  times.note(3, 60_000, 60_001);
  assert.equal(times.timeOf(6), undefined);
});
