import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { OBSOLETE_GRACE_MS, ObsoleteEntries } from "./obsolete-entries.ts";

function setUp() {
  const segmentAt = (firstIndex: number) => ({ path: "", sequence: 0, firstIndex });
  const wal = { lastIndex: 12, segments: [segmentAt(0)] };
  const negotiation = { lastObsoleteIndex: 10 };
  const world = { durable: 12 as number | undefined, warnings: 0 };
  const releaser = {
    isHeld: false,
    idle: () => Promise.resolve(),
    cut: () => void wal.segments.push(segmentAt(wal.lastIndex + 1)),
    discardBefore: (first: number) => {
      wal.segments = wal.segments.filter(({ firstIndex }) => firstIndex >= first);
    },
  };
  const entries = new ObsoleteEntries({
    wal,
    releaser,
    negotiation,
    durable: () => (world.durable === undefined ? undefined : { index: world.durable, term: 1 }),
    logger: fakeLogger({ warn: () => void (world.warnings += 1) }),
  });
  const firsts = () => wal.segments.map(({ firstIndex }) => firstIndex);
  const after = (nowMs: number) => {
    entries.tick(nowMs);
    return firsts();
  };
  return { entries, negotiation, releaser, world, firsts, after };
}

test("ObsoleteEntries: none is obsolete → the WAL stays as it is", async () => {
  const { entries, negotiation, firsts, after } = setUp();
  negotiation.lastObsoleteIndex = 0;
  after(0);
  await entries.finish();
  assert.deepEqual(firsts(), [0]);
});

test("ObsoleteEntries: a running member → removes them after the grace period and snapshot transfers", () => {
  const { releaser, after } = setUp();
  assert.deepEqual(after(0), [0, 13]);
  assert.deepEqual(after(OBSOLETE_GRACE_MS - 1), [0, 13]);
  releaser.isHeld = true;
  assert.deepEqual(after(OBSOLETE_GRACE_MS), [0, 13]);
  releaser.isHeld = false;
  assert.deepEqual(after(OBSOLETE_GRACE_MS), [13]);
  assert.deepEqual(after(3 * OBSOLETE_GRACE_MS), [13]);
});

test("ObsoleteEntries: the member stops → removes them at once, but never an entry that the store lacks", async () => {
  for (const [durable, kept, warnings] of [
    [12, [13], 0],
    [11, [0, 13], 1],
    [undefined, [0, 13], 1],
  ] as const) {
    const { entries, world, firsts } = setUp();
    world.durable = durable;
    await entries.finish();
    assert.deepEqual([firsts(), world.warnings], [kept, warnings]);
  }
});
