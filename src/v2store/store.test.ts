/** What the comparison with etcd cannot see: rows, reloading, expiry order and the JSON export. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "../backend/index.ts";
import { Prng } from "../base/index.ts";
import { emptyV2Request, type V2Request } from "../wire/index.ts";
import { v2StoreAsEtcdJson } from "./etcd-json.ts";
import { isV2Row } from "./rows.ts";
import { V2Store } from "./store.ts";

const put = (more: Partial<V2Request>): V2Request => ({ ...emptyV2Request("PUT"), ...more });
const rowsOf = (backend: MemoryBackend) => backend.scan("cluster", Buffer.alloc(0), undefined, 1e6);

function randomRequest(prng: Prng, timeMs: number): V2Request {
  const names = Array.from({ length: prng.pick([1, 2, 3]) }, () => prng.pick(["a", "b", "_c"]));
  return {
    ...emptyV2Request(prng.pick(["PUT", "PUT", "PUT", "POST", "DELETE", "SYNC"] as const)),
    key: `/${names.join("/")}`,
    value: prng.pick(["", "x", "\xff"]),
    dir: prng.chance(0.2),
    recursive: prng.chance(0.2),
    prevExist: prng.pick([undefined, undefined, true, false]),
    // Coarse, so that many nodes expire at the same moment.
    expiresAtMs: prng.chance(0.4) ? (Math.floor(timeMs / 20) + 1) * 20 : 0,
    timeMs,
  };
}

test("v2 store: one that is reloaded before every request stays equal to one that is not", () => {
  const prng = new Prng(1);
  const [kept, reloaded] = [new MemoryBackend(), new MemoryBackend()];
  const store = new V2Store(kept);
  let expired = 0;
  for (let timeMs = 1; timeMs <= 1_500; timeMs += 1) {
    const request = randomRequest(prng, timeMs);
    const [ours, theirs] = [store, new V2Store(reloaded)].map((one) => {
      const events: unknown[] = [];
      one.onEvent = (event, descendants) => {
        events.push(event, descendants);
        if (event.action === "expire") expired += 1;
      };
      return [one.apply(request), events, one.index, one.sizeBytes];
    });
    assert.deepEqual(ours, theirs, `request ${timeMs}`);
  }
  assert.deepEqual(rowsOf(kept), rowsOf(reloaded));
  assert.ok(expired > 100 && rowsOf(kept).every(({ key }) => isV2Row(key)));
});

test("v2 store: a key may be longer than a row's key, and deleting leaves no row behind", () => {
  const backend = new MemoryBackend();
  const key = `/d/${"k".repeat(5_000)}`;
  new V2Store(backend).apply(put({ key, value: "v" }));
  const store = new V2Store(backend);
  assert.equal(store.kindOf(key), "file");
  store.apply({ ...emptyV2Request("DELETE"), key: "/d", recursive: true });
  assert.deepEqual(
    [rowsOf(backend).map((row) => row.key.toString()), store.sizeBytes],
    [["v2/index"], 0],
  );
});

test("v2 store: one SYNC expires at most 1 000 nodes", () => {
  const store = new V2Store(new MemoryBackend());
  for (let count = 0; count < 1_001; count += 1)
    store.apply(put({ key: `/${count}`, expiresAtMs: 5 }));
  store.apply({ ...emptyV2Request("SYNC"), timeMs: 5 });
  assert.deepEqual(
    [store.kindOf("/999"), store.kindOf("/1000"), store.nextExpiryMs],
    [undefined, "file", 5],
  );
});

test("v2 store: etcd's snapshot JSON has the keys below /1 and the cluster's files below /0", () => {
  const backend = new MemoryBackend();
  new V2Store(backend).apply(put({ key: "/d/k", value: "\xc3\xa9", expiresAtMs: 1_000 }));
  const { Root, CurrentIndex } = JSON.parse(v2StoreAsEtcdJson(backend, [["/0/version", "3.5.0"]]));
  assert.deepEqual(Root.Children["1"].Children.d.Children.k, {
    Path: "/1/d/k",
    CreatedIndex: 1,
    ModifiedIndex: 1,
    ExpireTime: "1970-01-01T00:00:01.000Z",
    Value: "é",
    Children: null,
  });
  assert.deepEqual([Root.Children["0"].Children.version.Value, CurrentIndex], ["3.5.0", 1]);
});
