import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { PeerSide, type PeerSideOptions } from "./peer-side.ts";

test("PeerSide: a quarantined member gives etcd's corruption check no hash", async () => {
  const alarmSet = { scoped: [2n] };
  const current = { alarmSet, store: { currentRevision: 5 }, hashKv: async () => ({ hash: 9 }) };
  const side = new PeerSide({ id: 1n, state: { current } } as unknown as PeerSideOptions);
  assert.deepEqual(await side.hashKvForPeer(5), { hash: 9, revision: 5 });
  alarmSet.scoped.push(1n);
  await assert.rejects(side.hashKvForPeer(5), errors.MemberQuarantined);
});
