import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { openLocalStore, unreached } from "../../../../test/fixtures/local-store.ts";
import { PeerSide } from "./peer-side.ts";

test("PeerSide: a quarantined member gives etcd's corruption check no hash", async () => {
  const current = await openLocalStore();
  const scoped = [2n];
  Object.defineProperty(current.alarmSet, "scoped", { value: scoped });
  const side = new PeerSide({
    ...{ id: 1n, clusterId: 9n, serverVersion: "3.7.1", state: { current } },
    ...{
      incarnation: unreached,
      origin: unreached,
      tokenId: undefined,
      keptMinorVersion: undefined,
    },
  });
  const wanted = Object.assign(await current.hashKv(1), { revision: 1 });
  assert.deepEqual(await side.hashKvForPeer(1), wanted);
  scoped.push(1n);
  await assert.rejects(side.hashKvForPeer(1), errors.MemberQuarantined);
});
