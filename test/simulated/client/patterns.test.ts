/** Locks, registrations and updates, in orders of events that need simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LockLostError } from "#client";
import { Rig } from "./rig.ts";

test("fence: the writer has another namespace than the lock → writes until the lock is released", async () => {
  const rig = await Rig.open();
  const locks = rig.connect({ namespace: "locks/" });
  const lock = await rig.end(locks.lock("l", await rig.end(locks.session())));
  const { fence } = lock;
  const writers = [locks, rig.connect(), rig.connect({ namespace: "data/" })];
  for (const { kv } of writers) {
    await rig.end(kv.put("k", "v", { fence }));
    assert.ok((await rig.end(kv.txn().if(fence).commit())).succeeded);
  }
  assert.equal((await rig.list("data/")).length, 1);
  await rig.end(lock.unlock());
  for (const { kv } of writers) {
    await assert.rejects(rig.end(kv.put("k", "late", { fence })), LockLostError);
  }
});
