import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type Recorded, WatchRecorder } from "#fakes";
import { requesterOf } from "#scheduler";
import type { WatchId } from "#wire";
import { KEPT_BYTES_MAX } from "./history.ts";
import { PENDING_CHANGES_MAX } from "./live.ts";
import { WORK, OPTIONS, bench, watchOf, texts } from "../../../test/support/fixtures/watch-hub.ts";

setFlagsFromString("--expose-gc");
const gc = runInNewContext("gc") as () => void;

/** V8 frees ArrayBuffers on another thread. The second collection waits until it has done so. */
function collectGarbage(): void {
  gc();
  gc();
}

const LARGE = "v".repeat(8 * 1024 * 1024);

test("WatchHub: the created response has the current revision and precedes all events (WA-01)", () => {
  const { stream, put, settle } = bench();
  put("a", "old");
  settle();
  stream.create(watchOf({ startRevision: 2 }));
  stream.create(watchOf({ key: "b" }));
  put("b", "1");
  assert.deepEqual(texts(settle()), [
    "created 0:2",
    "created 1:2",
    "1:3 put b=1@3",
    "0:3 put a=old@2",
  ]);
});

test("WatchHub: a new watch does not get an earlier change that is still queued (WA-05)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({ key: "other" }));
  put("a", "before");
  stream.create(watchOf({}));
  put("a", "after");
  assert.deepEqual(texts(settle()), ["created 0:1", "created 1:2", "1:3 put a=after@3"]);
});

test("WatchHub: an empty key and an open range end behave as in etcd (WA-02)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({ key: "", rangeEnd: "\0" }));
  stream.create(watchOf({ key: "b", rangeEnd: "\0" }));
  stream.create(watchOf({ key: "a", rangeEnd: "b" }));
  stream.create(watchOf({ key: "" }));
  settle();
  put("a", "1");
  put("b", "2");
  put("\0", "3");
  put("\xff\xff", "4");
  const byWatch = new Map<WatchId, string[]>();
  for (const response of settle()) {
    if (response.kind !== "events") continue;
    byWatch.set(
      response.watchId,
      response.events.map((event) => event.value),
    );
  }
  assert.deepEqual(byWatch.get(0), ["1", "2", "3", "4"]);
  assert.deepEqual(byWatch.get(1), ["2", "4"]);
  assert.deepEqual(byWatch.get(2), ["1"]);
  assert.deepEqual(byWatch.get(3), ["3"]);
});

test("WatchHub: an empty or inverted range is refused (WA-03)", () => {
  const { stream, settle } = bench();
  stream.create(watchOf({ key: "b", rangeEnd: "a" }));
  stream.create(watchOf({ key: "b", rangeEnd: "b" }));
  assert.deepEqual(texts(settle()), [
    "refused 1 mvcc: watcher range is empty",
    "refused 1 mvcc: watcher range is empty",
  ]);
  assert.equal(stream.watchCount, 0);
});

test("WatchHub: watch IDs count up from 0 and skip those in use, and a duplicate is refused (WA-04)", () => {
  const { stream, settle } = bench();
  stream.create(watchOf({}));
  stream.create(watchOf({ watchId: 1 }));
  stream.create(watchOf({}));
  stream.create(watchOf({ watchId: 2 }));
  stream.create(watchOf({ watchId: 77 }));
  stream.cancel(77);
  stream.create(watchOf({ watchId: 77 }));
  assert.deepEqual(texts(settle()), [
    "created 0:1",
    "created 1:1",
    "created 2:1",
    "refused 1 mvcc: duplicate watch ID provided on the WatchStream",
    "created 77:1",
    "canceled 77:1 compact 0",
    "created 77:1",
  ]);
});

test("WatchHub: a watch at a future revision gets no events before that revision (WA-05)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({ startRevision: 4 }));
  put("a", "2");
  assert.deepEqual(texts(settle()), ["created 0:1"]);
  put("a", "3");
  put("a", "4");
  assert.deepEqual(texts(settle()), ["0:4 put a=4@4"]);
});

test("WatchHub: a negative start revision is refused as compacted (WA-05)", () => {
  const { stream, settle } = bench();
  stream.create(watchOf({ startRevision: -1 }));
  assert.deepEqual(texts(settle()), [
    "refused 1 etcdserver: mvcc: required revision has been compacted",
  ]);
});

test("WatchHub: a watch below the compact revision is created, then canceled (WA-06, DV-08)", () => {
  const { store, stream, put, settle } = bench();
  for (const value of ["2", "3", "4", "5"]) put("a", value);
  store.compact(4);
  stream.create(watchOf({ startRevision: 3 }));
  stream.create(watchOf({ startRevision: 4, watchId: 9 }));
  assert.deepEqual(texts(settle()), [
    "created 0:5",
    "canceled 0:5 compact 4",
    "created 9:5",
    "9:5 put a=4@4 put a=5@5",
  ]);
  assert.equal(stream.watchCount, 1);
});

/** A watch whose client has read revision 2, but is too slow for 3 and 4. */
function slowReader() {
  const made = bench();
  const { sink, stream, put, settle } = made;
  stream.create(watchOf({}));
  settle();
  sink.capacity = 1;
  put("a", "2");
  assert.deepEqual(texts(settle()), ["0:2 put a=2@2"]);
  put("a", "3");
  put("a", "4");
  assert.deepEqual(settle(), []);
  return made;
}

// Regression: undelivered events were only in the store, so a compaction at the current revision
// canceled watches that had been synced a moment before.
test("WatchHub: a watch that just fell behind loses nothing to a compaction (WA-06)", () => {
  const { store, sink, stream, put, settle } = slowReader();
  store.compact(4);
  put("a", "5");
  store.compact(5);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), ["0:5 put a=3@3 put a=4@4 put a=5@5"]);
  put("a", "6");
  assert.deepEqual(texts(settle()), ["0:6 put a=6@6"]);
});

test("WatchHub: a compaction right after the live queue overflows loses no events (WA-06)", () => {
  const { store, stream, put, settle } = bench();
  stream.create(watchOf({}));
  settle();
  for (let count = 0; count <= PENDING_CHANGES_MAX; count += 1) put("a", "x");
  store.compact(store.currentRevision);
  const sent = settle().flatMap((response) => (response.kind === "events" ? response.events : []));
  assert.equal(sent.length, PENDING_CHANGES_MAX + 1);
});

test("WatchHub: a slow watch is canceled once its next revision is compacted and no longer in the history cache (WA-06)", () => {
  const { store, sink, stream, put, settle } = slowReader();
  for (let bytes = 0; bytes <= KEPT_BYTES_MAX; bytes += LARGE.length) put("b", LARGE);
  const revision = store.currentRevision;
  store.compact(revision);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), [`canceled 0:${revision} compact ${revision}`]);
});

test("WatchHub: a cancel is answered once, and unknown IDs are ignored (WA-08)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({}));
  stream.cancel(0);
  stream.cancel(0);
  stream.cancel(5);
  put("a", "1");
  assert.deepEqual(texts(settle()), ["created 0:1", "canceled 0:1 compact 0"]);
});

test("WatchHub: filters drop event types, and an empty response is not sent (WA-09)", () => {
  const { stream, put, remove, settle } = bench();
  stream.create(watchOf({ filters: [0] }));
  stream.create(watchOf({ filters: [1] }));
  stream.create(watchOf({ filters: [0, 1] }));
  settle();
  put("a", "1");
  assert.deepEqual(texts(settle()), ["1:2 put a=1@2"]);
  remove("a");
  assert.deepEqual(texts(settle()), ["0:3 delete a=@3"]);
});

test("WatchHub: revisions applied together arrive as one response, in order (WA-10)", () => {
  const { store, hub, stream, put, settle } = bench();
  stream.create(watchOf({ key: "a", rangeEnd: "c" }));
  settle();
  const tx = store.begin();
  tx.put("b", Buffer.from("1"), 0n);
  tx.put("a", Buffer.from("2"), 0n);
  tx.put("x", Buffer.from("3"), 0n);
  const changes = tx.end();
  assert.ok(changes);
  hub.notify(changes);
  put("a", "4");
  put("z", "5");
  assert.deepEqual(texts(settle()), ["0:4 put b=1@2 put a=2@2 put a=4@3"]);
});

test("WatchHub: catch-up is ordered and joins the live events without a gap (WA-05, WA-10)", () => {
  const { hub, sink, stream, put } = bench();
  for (let at = 0; at < 3_000; at += 1) put("a", String(at));
  stream.create(watchOf({ startRevision: 2 }));
  let next = 2;
  for (let at = 0; hub.step(100) || at < 50; at += 1) if (at < 50) put("a", "new");
  for (const response of sink.take()) {
    if (response.kind !== "events") continue;
    for (const event of response.events) {
      assert.equal(event.modRevision, next);
      next += 1;
    }
    assert.equal(response.revision, next - 1);
  }
  assert.equal(next, 3_000 + 50 + 2);
});

test("WatchHub: a delete event has key and revision, and prev_kv has the previous value (WA-11)", () => {
  const { stream, put, remove, settle } = bench();
  stream.create(watchOf({ prevKv: true }));
  settle();
  put("a", "1");
  put("a", "2");
  remove("a");
  put("a", "3");
  assert.deepEqual(texts(settle()), ["0:5 put a=1@2 put a=2@3<1 delete a=@4<2 put a=3@5"]);
});

test("WatchHub: prev_kv is omitted if it is compacted when the event is sent (WA-11)", () => {
  const { store, stream, put, settle } = bench();
  put("a", "1");
  put("a", "2");
  put("a", "3");
  store.compact(3);
  stream.create(watchOf({ prevKv: true, startRevision: 3 }));
  assert.deepEqual(texts(settle()), ["created 0:4", "0:4 put a=2@3 put a=3@4<2"]);
});

test("WatchHub: a large response is fragmented between events if the client asks for it (WA-14)", () => {
  const { store, hub, stream, settle } = bench({ ...OPTIONS, fragmentBytesMax: 1_000 });
  stream.create(watchOf({ key: "a", rangeEnd: "b", fragment: true }));
  stream.create(watchOf({ key: "a", rangeEnd: "b" }));
  settle();
  const tx = store.begin();
  for (const name of ["a1", "a2", "a3", "a4", "a5"]) tx.put(name, Buffer.alloc(300, 120), 0n);
  tx.put("a6", Buffer.alloc(2_000, 120), 0n);
  tx.put("a7", Buffer.alloc(1), 0n);
  const changes = tx.end();
  assert.ok(changes);
  hub.notify(changes);
  const shapes = settle().map((response) => {
    assert.ok(response.kind === "events");
    assert.equal(response.revision, 2);
    return [
      response.watchId,
      response.events.map((event) => event.key).join(),
      response.isFragment,
    ];
  });
  assert.deepEqual(
    shapes.filter(([watchId]) => watchId === 0),
    [
      [0, "a1,a2", true],
      [0, "a3,a4", true],
      [0, "a5", true],
      [0, "a6", true],
      [0, "a7", false],
    ],
  );
  assert.deepEqual(
    shapes.filter(([watchId]) => watchId === 1),
    [[1, "a1,a2,a3,a4,a5,a6,a7", false]],
  );
});

test("WatchHub: fragments obey flow control, and nothing else is sent between them (WA-14)", () => {
  // Regression: all fragments were written at once. For a delete of 270 MB they exceeded the
  // connection's buffer limit, which closed it, and again on every retry.
  const { store, hub, sink, stream, put, settle } = bench({ ...OPTIONS, fragmentBytesMax: 1_000 });
  const names = ["a1", "a2", "a3", "a4", "a5"];
  for (const name of names) put(name, "v".repeat(600));
  stream.create(watchOf({ key: "a", rangeEnd: "b", fragment: true, prevKv: true }));
  stream.create(watchOf({ key: "z" }));
  settle();
  const changes = store.delete("a", "b");
  assert.ok(changes);
  hub.notify(changes);
  put("z", "1");
  stream.requestProgress();
  for (const name of names) {
    sink.capacity = 1;
    stream.ready();
    const [response, ...more] = settle();
    assert.deepEqual(more, []);
    assert.ok(response?.kind === "events");
    assert.deepEqual([response.revision, response.isFragment], [8, name !== "a5"]);
    assert.deepEqual([response.events.length, response.events[0]?.key], [1, name]);
  }
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), ["1:8 put z=1@8", "progress -1:8"]);
});

test("WatchHub: a compaction between two fragments cancels the watch (WA-06, WA-14)", () => {
  const { store, sink, stream, put, remove, settle } = bench({ ...OPTIONS, fragmentBytesMax: 500 });
  for (const name of ["a1", "a2"]) put(name, "v".repeat(600));
  stream.create(watchOf({ key: "a", rangeEnd: "b", fragment: true, prevKv: true }));
  settle();
  sink.capacity = 1;
  remove("a", "b");
  assert.equal(settle().length, 1);
  for (let bytes = 0; bytes <= KEPT_BYTES_MAX; bytes += LARGE.length) put("b", LARGE);
  const revision = store.currentRevision;
  store.compact(revision);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), [`canceled 0:${revision} compact ${revision}`]);
});

test("WatchHub: the responses of a batch are not all built in advance", () => {
  // Regression: every group's response was built before the first was sent, so 7 000 ranges over
  // one transaction of 1.4 MB took 3.6 GB.
  const { store, hub, sink, stream } = bench();
  const names = Array.from({ length: 40 }, (_, at) => `k${10 + at}`);
  for (const [at, key] of names.entries()) {
    for (const rangeEnd of names.slice(at + 2)) stream.create(watchOf({ key, rangeEnd }));
  }
  sink.take();
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  let most = 0;
  let left = 20;
  sink.onResponse = () => {
    sink.log.length = 0;
    most = Math.max(most, process.memoryUsage().arrayBuffers - before);
    left -= 1;
    sink.capacity = left;
  };
  const tx = store.begin();
  for (const name of names) tx.put(name, Buffer.alloc(25_000, 120), 0n);
  const changes = tx.end();
  assert.ok(changes);
  hub.notify(changes);
  while (hub.step(WORK));
  assert.equal(left, 0);
  assert.ok(most < 64 * 1024 * 1024, `${most} bytes`);
});

test("WatchHub: the responses for watches that are catching up are freed once sent", () => {
  const { hub, sink, stream, put } = bench();
  const names = Array.from({ length: 40 }, (_, at) => `k${10 + at}`);
  for (const name of names) put(name, "v".repeat(25_000));
  for (const [at, key] of names.entries()) {
    const watch = { key, startRevision: 2 };
    for (const rangeEnd of names.slice(at + 2)) stream.create(watchOf({ ...watch, rangeEnd }));
  }
  sink.onResponse = () => void sink.log.splice(0);
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  assert.equal(hub.step(1_000), true);
  assert.ok(hub.stats.eventsSent > 4_000);
  collectGarbage();
  const kept = process.memoryUsage().arrayBuffers - before;
  assert.ok(kept < 16 * 1024 * 1024, `${kept} bytes`);
  while (hub.step(WORK));
  assert.equal(hub.stats.slowWatchers, 0);
});

test("WatchHub: many revisions are split into responses of about 1 MiB, which resume after backpressure (WA-10)", () => {
  const { sink, stream, put, settle } = bench();
  stream.create(watchOf({}));
  settle();
  const value = "v".repeat(100_000);
  for (let at = 0; at < 30; at += 1) put("a", value);
  sink.capacity = 1;
  const shapeOf = (response: Recorded) => {
    assert.ok(response.kind === "events");
    const { events, revision } = response;
    return [events[0]?.modRevision, events.at(-1)?.modRevision, revision];
  };
  assert.deepEqual(settle().map(shapeOf), [[2, 12, 12]]);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(settle().map(shapeOf), [
    [13, 23, 23],
    [24, 31, 31],
  ]);
});

test("WatchHub: a closed stream gets no more responses and leaves no watchers (WA-15)", () => {
  const { hub, stream, put, settle } = bench();
  stream.create(watchOf({}));
  stream.create(watchOf({ key: "a", rangeEnd: "b", startRevision: 1 }));
  settle();
  put("a", "1");
  stream.requestProgress();
  stream.close();
  assert.deepEqual(settle(), []);
  stream.create(watchOf({}));
  stream.ready();
  stream.requestProgress();
  assert.deepEqual(settle(), []);
  assert.equal(hub.stats.watchers, 0);
  assert.equal(hub.stats.streams, 0);
});

test("WatchHub: watchers that see the same events share one buffer", () => {
  const { sink, stream, put, settle } = bench();
  stream.create(watchOf({}));
  stream.create(watchOf({}));
  stream.create(watchOf({ key: "a", rangeEnd: "b" }));
  settle();
  put("a", "1");
  put("a", "2");
  settle();
  put("a", "3");
  const responses = settle();
  assert.equal(responses.length, 3);
  const bytes = responses.map((response) => (response.kind === "events" ? response.bytes : null));
  assert.equal(bytes[0], bytes[1]);
  assert.equal(bytes[0], bytes[2]);
  assert.equal(sink.log.length, 0);
});

test("WatchHub: a client that stops reading delays no other stream and misses no events", () => {
  const { hub, sink, stream, put, settle } = bench();
  const other = new WatchRecorder();
  hub.openStream(other, 0).create(watchOf({}));
  stream.create(watchOf({}));
  settle();
  other.take();
  sink.capacity = 1;
  for (let at = 0; at < 5; at += 1) {
    put("a", String(at));
    settle();
  }
  assert.equal(other.take().length, 5);
  assert.equal(hub.stats.slowWatchers, 1);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), ["0:6 put a=1@3 put a=2@4 put a=3@5 put a=4@6"]);
  assert.equal(hub.stats.slowWatchers, 0);
});

test("WatchHub: a watch that is far behind delays neither live events nor other catch-ups", () => {
  const { hub, sink, stream, put } = bench();
  for (let at = 0; at < 5_000; at += 1) put("a", String(at));
  const first = new WatchRecorder();
  const firstStream = hub.openStream(first, 0);
  firstStream.create(watchOf({ startRevision: 4_990 }));
  stream.create(watchOf({ startRevision: 2 }));
  const near = new WatchRecorder();
  hub.openStream(near, 0).create(watchOf({ startRevision: 5_000 }));
  const live = new WatchRecorder();
  hub.openStream(live, 0).create(watchOf({ key: "b" }));
  for (const recorder of [first, sink, near, live]) recorder.take();
  let steps = 0;
  for (; near.log.length === 0 || first.log.length === 0; steps += 1) hub.step(50);
  assert.ok(steps < 5, `${steps} steps for history of two revisions`);
  put("b", "new");
  hub.step(50);
  assert.deepEqual(texts(live.take()), ["0:5002 put b=new@5002"]);
  const done = sink.take().flatMap((each) => (each.kind === "events" ? each.events : []));
  assert.ok(done.length < 5_000, "the far one is still on its way");
  while (hub.step(50));
  const rest = sink.take().flatMap((each) => (each.kind === "events" ? each.events : []));
  assert.equal(done.length + rest.length, 5_000);
});

test("WatchHub: a thousand watches reopened one by one skip unrelated history", () => {
  // Regression: each watch scanned all history since its revision, so 10 000 took minutes.
  const { store, stream, put, settle } = bench();
  for (let at = 0; at < 1_000; at += 1) put(`k${at}`, "old");
  for (let at = 0; at < 1_000; at += 1) put(`k${at}`, "new");
  settle();
  let read = 0;
  const changesFrom = store.changesFrom.bind(store);
  store.changesFrom = (lo, maxChanges) => {
    const found = changesFrom(lo, maxChanges);
    read += found.length;
    return found;
  };
  for (let at = 0; at < 1_000; at += 1) {
    const range = at % 2 === 0 ? { key: `k${at}` } : { key: `k${at}`, rangeEnd: `k${at}~` };
    stream.create(watchOf({ ...range, startRevision: 1_002 }));
    const events = settle().flatMap((each) => (each.kind === "events" ? each.events : []));
    assert.ok(
      events.some(({ key, modRevision }) => key === `k${at}` && modRevision === 1_002 + at),
    );
  }
  assert.ok(read <= 100_000, `${read} changes read for 1 000 watches`);
});

test("WatchHub: a flood of new changes does not starve catch-up", () => {
  const { hub, sink, stream, put } = bench();
  for (let at = 0; at < 300; at += 1) put("a", String(at));
  const many = new WatchRecorder();
  const crowd = hub.openStream(many, 0);
  for (let at = 0; at < 200; at += 1) crowd.create(watchOf({ key: "b" }));
  stream.create(watchOf({ startRevision: 2 }));
  sink.take();
  let steps = 0;
  for (; hub.stats.slowWatchers > 0; steps += 1) {
    put("b", String(steps));
    hub.step(100);
    assert.ok(steps < 100, "history starves");
  }
  assert.ok(hub.stats.pendingChanges > 0 || steps < 5);
});

test("WatchHub: changes that overflow the live queue are delivered from history", () => {
  const { hub, stream, put, settle } = bench();
  stream.create(watchOf({}));
  stream.create(watchOf({ key: "b", startRevision: 15_000 }));
  settle();
  const count = 12_000;
  for (let at = 0; at < count; at += 1) put("a", String(at));
  assert.ok(hub.stats.pendingChanges <= 10_000);
  let next = 2;
  for (const response of settle()) {
    assert.ok(response.kind === "events" && response.watchId === 0);
    for (const event of response.events) {
      assert.equal(event.modRevision, next);
      next += 1;
    }
  }
  assert.equal(next, count + 2);
});

test("WatchHub: a sink may cancel, create and close from inside its methods", () => {
  const { hub, sink, stream, put, settle } = bench();
  for (let at = 0; at < 20; at += 1) stream.create(watchOf({ watchId: at + 1 }));
  settle();
  let seen = 0;
  sink.onResponse = (response) => {
    if (response.kind !== "events") return;
    seen += 1;
    if (seen === 3) stream.cancel(response.watchId);
    if (seen === 5) stream.cancel(1);
    if (seen === 7) stream.create(watchOf({ watchId: 100 }));
    if (seen === 10) stream.close();
  };
  put("a", "1");
  settle();
  assert.equal(seen, 10);
  assert.equal(hub.stats.watchers, 0);
});

test("WatchHub: the onWork callback fires once, and not again until all pending work is done", () => {
  const { hub, sink, stream, put } = bench();
  let calls = 0;
  hub.onWork = () => {
    calls += 1;
  };
  put("a", "0");
  assert.equal(calls, 0, "nobody watches");
  stream.create(watchOf({}));
  put("a", "1");
  put("a", "2");
  assert.equal(calls, 1);
  while (hub.step(WORK));
  sink.capacity = 1;
  put("a", "3");
  assert.equal(calls, 2);
  while (hub.step(WORK));
  put("a", "4");
  while (hub.step(WORK));
  sink.capacity = 1;
  calls = 0;
  stream.ready();
  assert.equal(calls, 1);
});

test("WatchHub: a step stays close to its work budget", () => {
  const { hub, sink, stream, put } = bench();
  for (let at = 0; at < 1_000; at += 1) stream.create(watchOf({}));
  sink.take();
  put("a", "1");
  assert.equal(hub.step(100), true);
  const first = sink.take().length;
  assert.ok(first > 50 && first <= 100, String(first));
  put("a", "2");
  while (hub.step(100));
  const rest = sink.take();
  assert.equal(first + rest.length, 2_000);
});

test("watch: a client's catch-up does not wait for every stream of another", () => {
  const { hub, put } = bench();
  for (let count = 0; count < 2_000; count += 1) put("a", "1");
  const open = (address: string, startRevision: number): WatchRecorder => {
    const requester = requesterOf({ address, isTls: false });
    const sink = Object.assign(new WatchRecorder(), { requester });
    hub.openStream(sink, 0).create(watchOf({ startRevision }));
    sink.take();
    return sink;
  };
  const flood = [2, 200, 600].map((revision) => open("flood", revision));
  const modest = open("modest", 2_001);
  while (modest.take().length === 0) assert.ok(hub.step(1));
  assert.deepEqual(
    flood.map((sink) => sink.take().length),
    [1, 0, 0],
  );
});
