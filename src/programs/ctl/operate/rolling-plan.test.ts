import assert from "node:assert/strict";
import { test } from "node:test";
import { isRestarted, notesOfTurn, UNKNOWN_START } from "./rolling-plan.ts";

test("isRestarted: a replica that was cut off when the run began still needs its restart", () => {
  const notes = { startSeconds: { a: UNKNOWN_START } };
  const returned = { id: "a", startSeconds: 1_000 };
  assert.equal(isRestarted(notes, returned), false);
  const atItsTurn = notesOfTurn(notes, returned);
  assert.equal(isRestarted(atItsTurn, returned), false);
  assert.equal(isRestarted(atItsTurn, { id: "a", startSeconds: 2_000 }), true);
});
