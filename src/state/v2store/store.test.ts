/** Tests what comparing responses with etcd cannot: rows, reloading, expiry order, JSON export. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { Prng, SlicedTask, WorkBudget } from "#base";
import { emptyV2Request, type V2Request } from "#wire";
import { v2StoreAsEtcdJson } from "./etcd-json.ts";
import { isV2Row } from "./rows.ts";
import { type V2Outcome, V2Store } from "./store.ts";
import type { V2Node } from "./types.ts";

const put = (more: Partial<V2Request>): V2Request => ({ ...emptyV2Request("PUT"), ...more });
const rowsOf = (backend: MemoryBackend) => backend.scan("cluster", Buffer.alloc(0), undefined, 1e6);

function apply(store: V2Store, request: V2Request): V2Outcome | undefined {
  const work = store.apply(request, new WorkBudget(2));
  for (;;) {
    const next = work.next();
    if (next.done === true) return next.value;
  }
}

const list = (store: V2Store, key: string, sorted = true) =>
  SlicedTask.finish(store.get(key, { recursive: true, sorted })) as V2Node[];

/** /d has 6 000 files in no order, and three directories of 100. */
function largeStore(backend = new MemoryBackend()): V2Store {
  const store = new V2Store(backend);
  for (let at = 0; at < 6_000; at += 1) apply(store, put({ key: `/d/${(at * 7_919) % 6_000}` }));
  for (let at = 0; at < 300; at += 1) apply(store, put({ key: `/d/s${at % 3}/${at}` }));
  return store;
}

function randomRequest(prng: Prng, timeMs: number): V2Request {
  const names = Array.from({ length: prng.pick([1, 2, 3]) }, () => prng.pick(["a", "b", "_c"]));
  return {
    ...emptyV2Request(prng.pick(["PUT", "PUT", "PUT", "POST", "DELETE", "SYNC"] as const)),
    key: `/${names.join("/")}`,
    value: prng.pick(["", "x", "\xff"]),
    dir: prng.chance(0.2),
    recursive: prng.chance(0.2),
    prevExist: prng.pick([undefined, undefined, true, false]),
    // Round expiry times to 20 ms, so that many nodes expire at the same moment.
    expiresAtMs: prng.chance(0.4) ? (Math.floor(timeMs / 20) + 1) * 20 : 0,
    timeMs,
  };
}

test("v2 store: reloading from the backend before every request gives the same results", () => {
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
      return [apply(one, request), events, one.index, one.sizeBytes];
    });
    assert.deepEqual(ours, theirs, `request ${timeMs}`);
  }
  assert.deepEqual(rowsOf(kept), rowsOf(reloaded));
  assert.ok(expired > 100 && rowsOf(kept).every(({ key }) => isV2Row(key)));
});

test("v2 store: a key may be longer than a row's key, and deleting leaves no row behind", () => {
  const backend = new MemoryBackend();
  const key = `/d/${"k".repeat(5_000)}`;
  apply(new V2Store(backend), put({ key, value: "v" }));
  const store = new V2Store(backend);
  assert.equal(store.kindOf(key), "file");
  apply(store, { ...emptyV2Request("DELETE"), key: "/d", recursive: true });
  assert.deepEqual(
    [rowsOf(backend).map((row) => row.key.toString()), store.sizeBytes],
    [["v2/index"], 0],
  );
});

test("v2 store: one SYNC expires at most 1 000 nodes", () => {
  const store = new V2Store(new MemoryBackend());
  for (let count = 0; count < 1_001; count += 1)
    apply(store, put({ key: `/${count}`, expiresAtMs: 5 }));
  apply(store, { ...emptyV2Request("SYNC"), timeMs: 5 });
  assert.deepEqual(
    [store.kindOf("/999"), store.kindOf("/1000"), store.nextExpiryMs],
    [undefined, "file", 5],
  );
});

test("v2 store: etcd's snapshot JSON has the keys below /1 and the cluster's files below /0", () => {
  const backend = new MemoryBackend();
  apply(new V2Store(backend), put({ key: "/d/k", value: "\xc3\xa9", expiresAtMs: 1_000 }));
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

test("v2 store: a large listing shows the tree as it was at its start, despite concurrent writes", () => {
  const prng = new Prng(2);
  const store = largeStore();
  const keysOf = (nodes: V2Node[]) => nodes.map(({ key }) => key);
  for (const sorted of [true, false]) {
    const before = list(store, "/");
    assert.deepEqual(keysOf(before), keysOf(before).sort());
    const task = store.get("/", { recursive: true, sorted });
    assert.ok(task instanceof SlicedTask, "it takes more than one slice");
    apply(store, { ...emptyV2Request("DELETE"), key: `/d/s${Number(sorted)}`, recursive: true });
    let nodes: V2Node[] | undefined;
    for (; nodes === undefined; nodes = task.step()) {
      for (let count = 0; count < 100; count += 1) {
        const key = prng.pick([`/d/${prng.below(7_000)}`, `/d/s2/${prng.below(300)}`]);
        const request = emptyV2Request(prng.pick(["PUT", "PUT", "DELETE"] as const));
        apply(store, { ...request, key, value: "new", prevExist: prng.pick([undefined, true]) });
      }
    }
    assert.deepEqual(sorted ? nodes : nodes.sort((a, b) => (a.key < b.key ? -1 : 1)), before);
  }
});

test("v2 store: a large directory is deleted in steps, and readers see all of it until the last step", () => {
  const backend = new MemoryBackend();
  const store = largeStore(backend);
  const removed: number[] = [];
  store.onEvent = (_event, descendants) => void removed.push(descendants.size);
  const request = { ...emptyV2Request("DELETE"), key: "/d", recursive: true };
  const work = store.apply(request, new WorkBudget(1_024));
  let slices = 0;
  for (; work.next().done !== true; slices += 1) assert.equal(list(store, "/d").length, 6_304);
  assert.ok(slices >= 6, `${slices} slices`);
  const left = [store.kindOf("/d"), store.sizeBytes, rowsOf(backend).length, removed];
  assert.deepEqual(left, [undefined, 0, 1, [6_303]]);
});
