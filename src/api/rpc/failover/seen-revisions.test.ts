import assert from "node:assert/strict";
import { test } from "node:test";
import { SeenRevisions } from "./seen-revisions.ts";

const callOf = (address: string, readyMs = 0) => ({
  peer: { address, isTls: false },
  connection: { readyMs },
});

test("SeenRevisions: a response → counts for its connection and host, until the store has caught up", () => {
  const seen = new SeenRevisions();
  seen.add(callOf("a:1"), 5);
  seen.add(callOf("b:1"), 9);
  const both = (address: string) => [seen.ofClient(callOf(address)), seen.ofHost(callOf(address))];
  assert.deepEqual(["a:1", "a:2", "c:1"].flatMap(both), [5, 5, 0, 5, 0, 0]);
  seen.reached(8);
  assert.deepEqual(both("b:1"), [9, 9]);
  seen.reached(9);
  assert.deepEqual(both("b:1"), [0, 0]);
});

test("SeenRevisions: a client is made to reconnect → its next connection inherits what it has seen", () => {
  const seen = new SeenRevisions();
  seen.add(callOf("a:1"), 5);
  seen.sendAway(callOf("a:1"), 1_000);
  const byReadyMs = [900, 1_300, 5_000].map((readyMs) => seen.ofClient(callOf("a:2", readyMs)));
  assert.deepEqual(byReadyMs, [0, 5, 0]);
  assert.equal(seen.ofClient(callOf("b:2", 1_300)), 0);
});
