import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeConfStateRow, encodeConfStateRow } from "./conf-state.ts";

const STATE = {
  voters: [1n, 0xffff_ffff_ffff_ffffn],
  learners: [5n],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

test("encodeConfStateRow: 64-bit IDs round-trip as bare JSON numbers (DV-10)", () => {
  const row = encodeConfStateRow(STATE);
  assert.equal(
    row.toString(),
    '{"voters":[1,18446744073709551615],"learners":[5],"auto_leave":false}',
  );
  assert.deepEqual(decodeConfStateRow(row), STATE);
});

test("decodeConfStateRow: returns undefined for invalid JSON", () => {
  assert.equal(decodeConfStateRow(Buffer.from("{")), undefined);
});
