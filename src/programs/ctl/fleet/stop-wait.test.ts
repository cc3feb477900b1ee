import assert from "node:assert/strict";
import { test } from "node:test";
import { StopWait } from "./stop-wait.ts";

const hosts = (...roles) => roles.map((role) => ({ role }));

test("StopWait: lasts until the removed member's host is a standby, or no longer responds", () => {
  for (const later of [hosts("leader", "standby"), hosts("leader")]) {
    const wait = new StopWait();
    assert.equal(wait.isOver(hosts("leader", "waiting"), 0), false);
    assert.equal(wait.isOver(later, 250), true);
  }
});

test("StopWait: a host never becomes a standby → over 5 s after the removal", () => {
  const wait = new StopWait();
  const results = [60_000, 64_999, 65_000].map((ms) => wait.isOver(hosts("waiting"), ms));
  assert.deepEqual(results, [false, false, true]);
});
