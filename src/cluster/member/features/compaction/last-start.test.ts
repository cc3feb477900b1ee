import assert from "node:assert/strict";
import { test } from "node:test";
import { hasRunWithoutRecord, noteRecordFollowed } from "./last-start.ts";

function rowsAfter(followed?: { base: number; epoch: number }) {
  let row: Buffer | undefined;
  const rows = { get: () => row, put: (_table, _key, value) => void (row = value) };
  if (followed !== undefined) noteRecordFollowed(rows, followed);
  return rows;
}

test("hasRunWithoutRecord: a start lies between the noted one and this → true", () => {
  const rows = rowsAfter({ base: 0, epoch: 4 });
  assert.equal(hasRunWithoutRecord(rows, { base: 0, epoch: 5 }), false);
  assert.equal(hasRunWithoutRecord(rows, { base: 0, epoch: 6 }), true);
});

test("hasRunWithoutRecord: no start is noted, as on a host that joined with 0.9.0 → true, except at the first start", () => {
  for (const base of [0, 1_800_000_000]) {
    assert.equal(hasRunWithoutRecord(rowsAfter(), { base, epoch: base + 1 }), false);
    assert.equal(hasRunWithoutRecord(rowsAfter(), { base, epoch: base + 2 }), true);
  }
});
