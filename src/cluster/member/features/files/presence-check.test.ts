import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fakeLogger } from "#fakes";
import { type OpenPath, PresenceCheck } from "./presence-check.ts";

const OWNERS: Record<string, object> = { first: {}, second: {} };

/** Makes one check for each state of the disk, and returns what was reported as lost. */
async function lostAfter(...states: Record<string, string>[]): Promise<string[]> {
  const lost: OpenPath[] = [];
  let files: Record<string, string> = {};
  const check = new PresenceCheck({
    identify: async (path) => files[path],
    paths: () => [
      { what: "WAL", path: files["tail"] ?? "wal/1", owner: OWNERS },
      { what: "store", path: "store", owner: OWNERS[files["backend"] ?? "first"] },
    ],
    onLost: (file) => lost.push(file),
    logger: fakeLogger(),
  });
  for (const [at, state] of states.entries()) {
    files = state;
    check.tick(at * 1_000, Number(state["applied"] ?? at));
    await turn();
  }
  return lost.map(({ what }) => what);
}

const WHOLE = { "wal/1": "a", store: "s" };

test("presence check: a file is deleted, or replaced by a copy → lost", async () => {
  assert.deepEqual(await lostAfter(WHOLE, {}, {}), ["WAL"]);
  assert.deepEqual(await lostAfter(WHOLE, { "wal/1": "a" }, { "wal/1": "a" }), ["store"]);
  const copied = { ...WHOLE, "wal/1": "b" };
  assert.deepEqual(await lostAfter(WHOLE, copied, copied), ["WAL"]);
  const other = { ...WHOLE, store: "t" };
  assert.deepEqual(await lostAfter(WHOLE, other, other), ["store"]);
});

test("presence check: the member replaces its store or starts a segment → nothing is lost", async () => {
  const swapped = { ...WHOLE, store: "t", backend: "second" };
  assert.deepEqual(await lostAfter(WHOLE, { "wal/1": "a" }, swapped, swapped), []);
  const next = { tail: "wal/2", "wal/2": "b", store: "s" };
  assert.deepEqual(await lostAfter(WHOLE, next, next), []);
});

test("presence check: the member is idle → it looks every five seconds, and at once after a write", async () => {
  const idle = (seconds: number) => Array.from({ length: seconds }, () => ({ applied: "0" }));
  assert.deepEqual(await lostAfter(WHOLE, ...idle(5)), []);
  assert.deepEqual(await lostAfter(WHOLE, ...idle(6)), ["WAL"]);
  assert.deepEqual(await lostAfter(WHOLE, ...idle(1), { applied: "1" }, { applied: "1" }), ["WAL"]);
});
