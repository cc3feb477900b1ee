import assert from "node:assert/strict";
import { test } from "node:test";
import { ARCHIVE_START, type ArchiveEvent, nextArchiveState, stallOf } from "./archive-state.ts";
import { RETRY_MS, STALLED_MS } from "../limits.ts";

const TICK: ArchiveEvent = { kind: "tick" };
const COLLECTING = nextArchiveState(ARCHIVE_START, TICK, 1_000);
const FAILED = nextArchiveState(COLLECTING, { kind: "failed", error: "full" }, 2_000);
const RETRYING = nextArchiveState(FAILED, TICK, 2_000 + RETRY_MS);

test("nextArchiveState: a tick during a poll → no second poll, and a stall after the limit", () => {
  assert.equal(COLLECTING.kind, "collecting");
  assert.equal(nextArchiveState(COLLECTING, TICK, 2_000), COLLECTING);
  assert.equal(stallOf(COLLECTING, 1_000 + STALLED_MS), undefined);
  assert.match(stallOf(COLLECTING, 1_001 + STALLED_MS) ?? "", /takes over 60 s/);
  assert.equal(stallOf(FAILED, Infinity), undefined);
});

test("nextArchiveState: a poll fails → the next one waits for the retry delay", () => {
  assert.equal(nextArchiveState(FAILED, TICK, 1_999 + RETRY_MS), FAILED);
  assert.deepEqual([RETRYING.kind, RETRYING.error], ["collecting", "full"]);
});

test("nextArchiveState: only a poll that succeeds clears the error", () => {
  const skipped = nextArchiveState(RETRYING, { kind: "skipped" }, 20_000);
  assert.equal(skipped.error, "full");
  assert.equal(nextArchiveState(skipped, TICK, 20_000).kind, "collecting");
  assert.equal(nextArchiveState(RETRYING, { kind: "succeeded" }, 20_000).error, undefined);
});

test("nextArchiveState: shutdown during a poll → no further poll, whatever its outcome", () => {
  for (const kind of ["closing", "closed"] as const) {
    const state = nextArchiveState(RETRYING, { kind }, 20_000);
    assert.deepEqual(state, { kind, error: "full" });
    assert.equal(nextArchiveState(state, TICK, Infinity), state);
    assert.equal(nextArchiveState(state, { kind: "skipped" }, 0), state);
    assert.deepEqual(nextArchiveState(state, { kind: "succeeded" }, 0), { kind, error: undefined });
  }
});
