/** Locks, registrations and updates, in orders of events that need simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Hold, LockLostError } from "#client";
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

test("withLock and lead: the key is deleted, and the work ends before the watch tells → the loss is reported", async () => {
  const rig = await Rig.open();
  const client = rig.connect();
  const loseUnnoticed = async ({ signal, fence }: Hold): Promise<void> => {
    rig.isSilent = true;
    await rig.admin.kv.delete(fence.key);
    rig.isSilent = false;
    assert.equal(signal.aborted, false);
  };
  await assert.rejects(rig.end(client.withLock("l", loseUnnoticed)), LockLostError);

  const errors: unknown[] = [];
  const work = (hold: Hold) => errors.length > 0 || loseUnnoticed(hold);
  await rig.end(client.election("e").lead("v", work, { onError: (error) => errors.push(error) }));
  assert.equal(errors.length, 1);
  assert.ok(errors[0] instanceof LockLostError);
  assert.deepEqual((await rig.end(client.lease.leases())).leases, []);
});

test("update: its function outlasts timeoutMs → rejects at that time, and never writes", async () => {
  const rig = await Rig.open();
  const value = Promise.withResolvers<string>();
  const update = rig.connect().kv.update("k", () => value.promise, { timeoutMs: 200 });
  await assert.rejects(rig.end(update), { message: /function returned/, isUnprocessed: true });
  assert.equal(rig.time.monotonicMs(), 200);
  value.resolve("late");
  await rig.pass(200);
  assert.deepEqual(await rig.list("k"), []);
});

test("register: the key expires, and the older registration writes it first → the newer takes it back", async () => {
  const rig = await Rig.open();
  const values = async (): Promise<string[]> =>
    (await rig.list("r")).map(({ value }) => String(value));
  const older = await rig.end(rig.admin.register("r", "old"));
  const newer = await rig.end(rig.connect().register("r", "new", { ttlSeconds: 2 }));
  rig.isDown = true;
  rig.cut();
  await rig.until(() => !older.isRegistered);
  await rig.until(() => older.isRegistered);
  assert.deepEqual(await values(), ["old"]);
  rig.heal();
  await rig.until(() => newer.isRegistered && !older.isRegistered);
  const settled = await rig.list("r");
  await rig.pass(2_000);
  assert.deepEqual([await values(), await rig.list("r")], [["new"], settled]);
});

test("using: the block ends → its watch, lock, leadership and session are given up", async () => {
  const rig = await Rig.open();
  const client = rig.connect();
  const block = async (): Promise<void> => {
    await using session = await client.session();
    await using closed = await client.session();
    await closed.close();
    let next: Promise<unknown>;
    {
      await using lock = await client.lock("k/l", session);
      await using leadership = await client.election("k/e").campaign(session, "v");
      assert.ok(leadership.revision > lock.revision);
      using watch = client.watch("other");
      next = watch.next();
    }
    assert.deepEqual(await next, { value: undefined, done: true });
    assert.equal((await client.kv.get("k/", { prefix: true })).count, 0);
  };
  await rig.end(block());
  assert.deepEqual((await rig.end(client.lease.leases())).leases, []);
});

test("observe: return while next is pending → both end", async () => {
  const rig = await Rig.open();
  const leaders = rig.connect().election("e").observe();
  const next = leaders.next();
  await rig.settle();
  const done = { value: undefined, done: true };
  assert.deepEqual(await rig.end(Promise.all([next, leaders.return()])), [done, done]);
});

test("register: its key is deleted → onError is called, and the key returns", async () => {
  const rig = await Rig.open();
  const errors: unknown[] = [];
  await rig.end(rig.connect().register("r", "v", { onError: (error) => errors.push(error) }));
  await rig.end(rig.admin.kv.delete("r"));
  await rig.pass(2_000);
  assert.deepEqual(errors.map(String), ['Error: "r" was deleted; writing it again']);
  assert.equal((await rig.list("r")).length, 1);
});
