import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFor } from "./wait.ts";

test("waitFor: the timeout counts from the last progress", async () => {
  const io = { isTerminal: false, columns: 80, stdout: () => {} };
  let polls = 0;
  const waiting = waitFor(io, { what: "waiting", timeoutMs: 1, hint: "look" }, async () => {
    polls += 1;
    return { is: "waiting", why: "m2 lags", done: Math.min(polls, 3), total: 9 };
  });
  await assert.rejects(waiting, /m2 lags/);
  assert.equal(polls, 4);
});
