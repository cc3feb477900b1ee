import assert from "node:assert/strict";
import { test } from "node:test";
import { scaledTimeoutMs } from "./scaled-timeout.ts";

test("scaledTimeoutMs: grows with an election timeout above the default, and never shrinks", () => {
  const timeouts = [200, 1_000, 3_000].map((electionMs) => scaledTimeoutMs(500, electionMs));
  assert.deepEqual(timeouts, [500, 500, 1_500]);
});
