import assert from "node:assert/strict";
import { test } from "node:test";
import { HandWrittenRun } from "./fixture.ts";

/** A watched key on a lease with a TTL of 2 s. The lease expires after `lifetimeMs`. */
function story(lifetimeMs: number): HandWrittenRun {
  const run = new HandWrittenRun();
  const watch = run.watch();
  run.call({ kind: "grant", lease: "7", ttlSeconds: 2 }).done(1);
  run.show(watch, run.putNow("l/a", "1", "7"));
  run.pause(lifetimeMs);
  run.show(watch, run.delete("l/a"));
  return run;
}

test("lease checks: expiry after the TTL → accepted; before the TTL → reported", () => {
  assert.deepEqual(story(3_000).problems(), []);
  assert.deepEqual(story(100).found, ["lease"]);
});

test("lease checks: a lease ends early because it was revoked → accepted", () => {
  const run = new HandWrittenRun();
  const watch = run.watch();
  run.call({ kind: "grant", lease: "7", ttlSeconds: 60 }).done(1);
  run.show(watch, run.putNow("l/a", "1", "7"));
  run.call({ kind: "revoke", lease: "7" });
  run.show(watch, run.delete("l/a"));
  assert.deepEqual(run.problems(), []);
});

test("lease checks: a renewal within the TTL says that the lease is gone → reported", () => {
  const run = new HandWrittenRun();
  run.call({ kind: "grant", lease: "7", ttlSeconds: 2 }).done(1);
  run.call({ kind: "keepAlive", lease: "7" }).done(1);
  assert.deepEqual(run.found, ["lease"]);
});

test("lease checks: a lease still exists long after its TTL → reported", () => {
  const run = new HandWrittenRun();
  run.leasesLeft = ["7 on m1"];
  assert.deepEqual(run.found, ["lease"]);
});

test("lease checks: a key is put on a lease that has ended → reported", () => {
  const run = story(3_000);
  run.putNow("l/b", "1", "7");
  assert.deepEqual(run.found, ["lease"]);
});
