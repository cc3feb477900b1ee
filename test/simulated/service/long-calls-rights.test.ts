/** Streams and waiting calls, while rights change and other users make the same calls. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMessage, LeaderRequestSchema, LockRequestSchema } from "#wire";
import { authRequest, grant, READWRITE, request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { GuardedStore } from "./guarded-store.ts";
import { range } from "./harness.ts";

const REVOKE = authRequest({ type: "userRevokeRole", name: "ann", role: "ann" });

const put = (key: string, value: string) =>
  request(METHODS.put, { key: Buffer.from(key), value: Buffer.from(value) });
const lock = (name: string) => ({
  path: "/v3lockpb.Lock/Lock",
  bytes: encodeMessage(LockRequestSchema, { name: Buffer.from(name), lease: 0n }),
});
const observe = (name: string) => ({
  path: "/v3electionpb.Election/Observe",
  bytes: encodeMessage(LeaderRequestSchema, { name: Buffer.from(name) }),
});

test("RangeStream: its permission is revoked while it runs → it has nothing that was written later", async () => {
  const store = await GuardedStore.open();
  const { service } = store;
  for (let at = 10; at < 50; at += 1) await store.must(put(`pub/${at}`, "before"));
  await service.pass(1_000);
  const disk = Promise.withResolvers<void>();
  let isAwaited = false;
  service.storage.cached.clear();
  service.storage.readDisk = () => {
    isAwaited = true;
    return disk.promise;
  };
  const bytes = range({ key: "pub/", rangeEnd: "pub0" });
  const stream = store.start({ path: "/etcdserverpb.KV/RangeStream", bytes }, store.ann);
  await service.untilTrue(() => isAwaited);
  await store.must(REVOKE);
  for (const key of ["pub/49", "pub/50"]) await store.must(put(key, "after"));
  assert.equal(stream.messages.length, 0);
  disk.resolve();
  await service.untilTrue(() => stream.status !== undefined);
  const values = stream.messages.join().match(/before|after/g);
  assert.deepEqual([stream.status, values], ["OK", Array(40).fill("before")]);
});

test("Observe: two users observe one election, and one loses its role → only that stream ends", async () => {
  const store = await GuardedStore.open();
  await store.must(put("pub/1", "first"));
  const ann = store.start(observe("pub"), store.ann);
  await store.service.pass(100);
  const root = store.start(observe("pub"), store.root);
  await store.service.pass(100);
  await store.must(REVOKE);
  await store.must(put("pub/1", "second"));
  await store.service.untilTrue(() => root.messages.length === 2);
  assert.deepEqual([ann.messages.length, root.status], [1, undefined]);
  assert.match(String(ann.status), /permission denied/);
});

test("Lock: users wait for different locks → each waits with its own rights, and leaves no key when they end", async () => {
  const store = await GuardedStore.open();
  const { service } = store;
  await store.must(grant("ann", READWRITE, "mine/", "mine0"));
  for (const key of ["mine/holder", "admin/holder"]) await store.must(put(key, ""));
  const ann = store.start(lock("mine"), store.ann);
  await service.pass(100);
  const root = store.start(lock("admin"), store.root);
  await service.pass(100);
  const keys = async () => {
    const all = { key: Buffer.from("mine/"), rangeEnd: Buffer.from("mine0") };
    const { bytes } = await store.must(request(METHODS.range, all));
    return bytes.toString().match(/mine\//g)?.length;
  };
  assert.deepEqual([ann.status, root.status, await keys()], [undefined, undefined, 2]);
  await store.must(REVOKE);
  await store.must(request(METHODS.deleteRange, { key: Buffer.from("admin/holder") }));
  await service.untilTrue(() => ann.status !== undefined && root.status !== undefined);
  assert.match(String(ann.status), /permission denied/);
  assert.deepEqual([root.status, await keys()], ["OK", 1]);
});
