import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fakeLogger, ManualTime } from "#fakes";
import { MemoryBackend } from "../../../../../test/support/fakes/memory-backend.ts";
import { openStore } from "#mvcc";
import { diskLimitOf, SpaceCompactor, type SpaceFacts } from "./space-compactor.ts";

/** The revision to which a store of 72 000 bytes is compacted. Its limit is 100 000 bytes. */
async function chosen(keyAt: (at: number) => string, facts: Partial<SpaceFacts> = {}) {
  const store = await openStore(new MemoryBackend(), { yieldToLoop: turn });
  for (let at = 0; at < 72; at += 1) {
    const transaction = store.begin();
    transaction.put(keyAt(at), Buffer.alloc(1_000), 0n);
    transaction.end();
  }
  const time = Object.assign(new ManualTime(), {
    soon: (run: () => void) => void setImmediate(run),
  });
  const proposed = Promise.withResolvers<number | undefined>();
  const compactor = new SpaceCompactor({
    facts: () => ({
      store,
      role: "leader",
      used: { store: 72_000, index: 0 },
      limits: { store: 100_000, index: Infinity },
      expiredRevision: store.currentRevision,
      isFreeingSpace: false,
      isCapped: false,
      ...facts,
    }),
    compact: (revision) => Promise.resolve(proposed.resolve(revision)).then(() => true),
    clock: time,
    timers: time,
    logger: fakeLogger(),
  });
  compactor.tick(0);
  for (let turns = 0; turns < 20; turns += 1) await turn();
  proposed.resolve(undefined);
  return proposed.promise;
}

const oneKey = (): string => "k";

test("SpaceCompactor: near the limit → compacts only as far as it must", async () => {
  assert.equal(await chosen(oneKey), 14);
  assert.equal(await chosen((at) => `k${Math.min(at, 30)}`), 44, "new keys free nothing");
  const index = { used: { store: 0, index: 1_728 }, limits: { store: 100_000, index: 2_400 } };
  assert.equal(await chosen(oneKey, index), 14, "the key index counts too");
});

test("SpaceCompactor: the retention period is kept", async () => {
  assert.equal(await chosen(oneKey, { expiredRevision: 9 }), 9);
  assert.equal(await chosen(oneKey, { expiredRevision: 3 }), undefined, "too little to gain");
  assert.equal(await chosen(oneKey, { expiredRevision: 3, isCapped: true }), 3);
});

test("SpaceCompactor: nothing to gain, or not this member's turn → keeps all history", async () => {
  assert.equal(await chosen((at) => `k${at}`), undefined);
  assert.equal(await chosen(oneKey, { role: "follower" }), undefined);
  const used = { store: 76_000, index: 0 };
  assert.equal(await chosen(oneKey, { role: "follower", used }), 18);
  assert.equal(await chosen(oneKey, { role: "learner", used }), undefined);
});

test("diskLimitOf: other files fill one member's disk → the cluster keeps its history", () => {
  const GIB = 2 ** 30;
  const disk = { totalBytes: 100 * GIB, freeBytes: 2 * GIB };
  assert.equal(diskLimitOf(4 * GIB, disk, true), Infinity);
  assert.equal(diskLimitOf(4 * GIB, disk, false), 5 * GIB, "the cluster needs this member");
  assert.equal(diskLimitOf(90 * GIB, disk, true), 91 * GIB, "the store fills the disk");
  assert.equal(diskLimitOf(GIB, { totalBytes: Infinity, freeBytes: Infinity }, true), Infinity);
});
