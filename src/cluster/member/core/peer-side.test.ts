import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { openLocalStore } from "../../../../test/support/fixtures/local-store.ts";
import { hashForPeer } from "./peer-side.ts";

test("hashForPeer: a quarantined member gives etcd's corruption check no hash", async () => {
  const current = await openLocalStore();
  const scoped = [2n];
  Object.defineProperty(current.alarmSet, "scoped", { value: scoped });
  const core = { id: 1n, state: { current } };
  const wanted = Object.assign(await current.hashKv(1), { revision: 1 });
  assert.deepEqual(await hashForPeer(core, 1), wanted);
  scoped.push(1n);
  await assert.rejects(hashForPeer(core, 1), errors.MemberQuarantined);
});
