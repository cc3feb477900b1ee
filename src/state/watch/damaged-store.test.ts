/**
 * Regression: a prev_kv watch hit a corrupt record while a batch was being built. Other watches
 * were already marked as part of that batch and never got events again, even after the store was
 * replaced. Clients missed events and got progress notifications beyond them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ModelStore, WatchRecorder } from "#fakes";
import { createWatchHub } from "./hub.ts";
import type { WatchedStore } from "./types.ts";

const WORK = 1_000_000;

/** A store whose records cannot be read while it is damaged. */
class FragileStore implements WatchedStore {
  store = new ModelStore();
  isDamaged = false;
  isCold = false;
  prefetchKeys = () => undefined;
  prefetchChanges = () => undefined;

  get currentRevision(): number {
    return this.store.currentRevision;
  }

  get compactRevision(): number {
    return this.store.compactRevision;
  }

  get(...args: Parameters<WatchedStore["get"]>) {
    if (this.isDamaged) throw new Error("damaged");
    return this.store.get(...args);
  }

  changesFrom(...args: Parameters<WatchedStore["changesFrom"]>) {
    if (this.isDamaged) throw new Error("damaged");
    return this.store.changesFrom(...args);
  }

  nextChange(...args: Parameters<WatchedStore["nextChange"]>) {
    return this.store.nextChange(...args);
  }

  changesWithin(...args: Parameters<WatchedStore["changesWithin"]>) {
    if (this.isDamaged) throw new Error("damaged");
    return this.store.changesWithin(...args);
  }
}

function setUp() {
  const fragile = new FragileStore();
  const hub = createWatchHub(fragile, { progressIntervalMs: 1_000, fragmentBytesMax: 1_000_000 });
  const watch = (startRevision: number, prevKv: boolean, fragment = false) => {
    const sink = new WatchRecorder();
    const stream = hub.openStream(sink, 0);
    stream.create({
      key: "a",
      rangeEnd: "z",
      startRevision,
      progressNotify: false,
      filters: [],
      prevKv,
      watchId: 0,
      fragment,
    });
    return sink;
  };
  const put = (key: string) => hub.notify(fragile.store.put(key, "v"));
  const settle = () => {
    while (hub.step(WORK));
  };
  return { fragile, hub, watch, put, settle };
}

/** Revisions of the events that were sent. */
function revisionsOf(sink: WatchRecorder): number[] {
  return sink
    .take()
    .flatMap((response) => (response.kind === "events" ? response.events : []))
    .map(({ modRevision }) => modRevision);
}

test("WatchHub: after a read error on a live batch, all events are sent from the replacement store", () => {
  const { fragile, hub, watch, put, settle } = setUp();
  put("k");
  const sinks = [watch(0, true), watch(0, false)];
  settle();
  fragile.isDamaged = true;
  put("k");
  assert.throws(() => hub.step(WORK), /damaged/);
  put("k");
  fragile.isDamaged = false;
  hub.storeReplaced();
  settle();
  put("k");
  settle();
  for (const sink of sinks) assert.deepEqual(revisionsOf(sink), [3, 4, 5]);
});

test("WatchHub: after a read error during catch-up, all events are sent from the replacement store", () => {
  const { fragile, hub, watch, put, settle } = setUp();
  for (const key of ["k", "l"]) put(key);
  settle();
  const sink = watch(2, false);
  fragile.isDamaged = true;
  assert.throws(() => hub.step(WORK), /damaged/);
  fragile.isDamaged = false;
  hub.storeReplaced();
  settle();
  assert.deepEqual(revisionsOf(sink), [2, 3]);
});

test("WatchHub: after a read error between fragments, the rest is sent from the replacement store (WA-14)", () => {
  const { fragile, hub, watch, put, settle } = setUp();
  const keys = ["k", "l", "m"];
  for (const key of keys) put(key);
  const sink = watch(0, true, true);
  settle();
  sink.onResponse = () => {
    fragile.isDamaged = true;
  };
  const tx = fragile.store.begin();
  for (const key of keys) tx.put(key, Buffer.alloc(600_000), 0n);
  const changes = tx.end();
  assert.ok(changes);
  hub.notify(changes);
  assert.throws(() => hub.step(WORK), /damaged/);
  assert.deepEqual(revisionsOf(sink), [5]);
  sink.onResponse = () => undefined;
  fragile.isDamaged = false;
  hub.storeReplaced();
  settle();
  assert.deepEqual(revisionsOf(sink), [5, 5]);
});

test("WatchHub: history that was read from a store is not sent after that store is replaced", () => {
  const { fragile, hub, watch, put, settle } = setUp();
  put("wrong");
  const sinks = [watch(2, false), watch(2, false)];
  // This step reads the old store's history, but serves only one of the two watches.
  hub.step(3);
  const right = new ModelStore();
  right.put("right", "v");
  fragile.store = right;
  hub.storeReplaced();
  settle();
  const keys = sinks.map((sink) =>
    sink.take().flatMap((response) => {
      return response.kind === "events" ? response.events.map(({ key }) => key) : [];
    }),
  );
  assert.ok(
    keys.some((seen) => seen.join() === "right"),
    JSON.stringify(keys),
  );
});
