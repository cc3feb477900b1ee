/** Revisions with more changes than the hub handles at once, on the real store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { openStore, type RevisionChanges, type WriteTransaction } from "#mvcc";
import { type Recorded, WatchRecorder } from "#fakes";
import type { WatchCreateRequest } from "#wire";
import { createWatchHub } from "./hub.ts";
import { COLLECTED_BYTES_MAX } from "./large-revision.ts";

const KEYS = Array.from({ length: 12_000 }, (_, at) => `k${10_000 + at}`);
const STEP_WORK = 500;

/** A store whose revision 2 has put all KEYS. */
async function setUp(value = "v", responseBytesMax?: number) {
  const backend = new MemoryBackend();
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  const hub = createWatchHub(store, {
    progressIntervalMs: 1_000,
    fragmentBytesMax: 50_000,
    responseBytesMax,
  });
  const write = (run: (tx: WriteTransaction) => void): void => {
    const tx = store.begin();
    run(tx);
    hub.notify(tx.end() as RevisionChanges);
  };
  write((tx) => KEYS.forEach((key) => tx.put(key, Buffer.from(value), 0n)));
  const rows = { inStep: 0, most: 0, all: 0 };
  const scan = backend.scan.bind(backend);
  backend.scan = (...query) => {
    const found = scan(...query);
    rows.inStep += found.length;
    rows.all += found.length;
    return found;
  };
  const step = (): boolean => {
    rows.inStep = 0;
    const hasMore = hub.step(STEP_WORK);
    rows.most = Math.max(rows.most, rows.inStep);
    return hasMore;
  };
  const watch = (more: Partial<WatchCreateRequest>): WatchRecorder => {
    const sink = new WatchRecorder();
    const flags = { progressNotify: false, prevKv: false, fragment: false };
    const all = { key: "k", rangeEnd: "l", startRevision: 0, filters: [], watchId: 0 };
    hub.openStream(sink, 0).create({ ...flags, ...all, ...more });
    sink.take();
    return sink;
  };
  const deleteAll = () => write((tx) => tx.deleteRange("k", "l"));
  const putLater = () => write((tx) => tx.put("k10005", Buffer.from("later"), 0n));
  return { store, hub, rows, step, watch, deleteAll, putLater, write };
}

/** For each response: revision, number of events, and "+" for a fragment. */
function shapeOf(log: readonly Recorded[]): string[] {
  return log.map((response) =>
    response.kind === "events"
      ? `${response.revision}:${response.events.length}${response.isFragment ? "+" : ""}`
      : response.kind,
  );
}

function eventsOf(log: readonly Recorded[]) {
  return log.flatMap((response) => (response.kind === "events" ? response.events : []));
}

test("LargeRevision: a large delete is read once, in slices, and sent as one response", async () => {
  const { rows, step, watch, deleteAll, putLater, hub } = await setUp();
  const whole = watch({ prevKv: true });
  const point = watch({ key: "k10005", rangeEnd: "", fragment: true });
  const unrelated = watch({ key: "z", rangeEnd: "" });
  const putsOnly = watch({ filters: [1] });
  deleteAll();
  putLater();
  while (step());
  assert.deepEqual(shapeOf(whole.log), ["3:12000", "4:1"]);
  assert.deepEqual(
    eventsOf(whole.log.slice(0, 1)).map(
      (e) => `${e.type} ${e.key}@${e.modRevision} ${e.prevValue}`,
    ),
    KEYS.map((key) => `delete ${key}@3 v`),
  );
  assert.deepEqual(shapeOf(point.log), ["3:1", "4:1"]);
  assert.deepEqual(shapeOf(putsOnly.log), ["4:1"]);
  assert.deepEqual(unrelated.log, []);
  assert.ok(rows.most <= 1_100, `${rows.most} rows in one step`);
  assert.ok(rows.all < 1.1 * KEYS.length, `${rows.all} rows in all`);
  assert.equal(hub.stats.slowWatchers, 0);
});

test("LargeRevision: a watch with fragment=true and a past start revision gets all events in order", async () => {
  const { rows, step, watch, deleteAll } = await setUp();
  deleteAll();
  const sink = watch({ startRevision: 1, fragment: true });
  while (step());
  assert.deepEqual(
    eventsOf(sink.log).map(({ key, modRevision }) => `${key}@${modRevision}`),
    [2, 3].flatMap((revision) => KEYS.map((key) => `${key}@${revision}`)),
  );
  const ends = shapeOf(sink.log).filter((shape) => !shape.endsWith("+"));
  assert.deepEqual([ends.length, sink.log.length > 10], [2, true]);
  assert.ok(rows.most < KEYS.length * 0.6, `${rows.most} rows in one step`);
});

test("LargeRevision: synced watches lose nothing to an immediate compaction", async () => {
  const { store, step, watch, deleteAll, putLater } = await setUp();
  const sink = watch({});
  deleteAll();
  putLater();
  store.compact(4);
  while (step()) store.compactStep(100_000);
  assert.deepEqual(shapeOf(sink.log), ["3:12000", "4:1"]);
  let steps = 0;
  while (store.compactStep(1_000)) steps += 1;
  assert.ok(steps < 100, "the compaction waits no longer");
});

test("LargeRevision: a watch is canceled if compaction times out waiting for its events to be read", async () => {
  const { store, step, watch, deleteAll, putLater } = await setUp();
  const sink = watch({});
  deleteAll();
  putLater();
  store.compact(4);
  step();
  while (store.compactStep(1_000));
  while (step());
  assert.deepEqual(sink.log, [{ kind: "canceled", watchId: 0, revision: 4, compactRevision: 4 }]);
});

test("LargeRevision: if the events for all watches exceed the memory limit, the revision is read again for the rest", async () => {
  const valueBytes = Math.ceil(COLLECTED_BYTES_MAX / KEYS.length / 2.5);
  const { rows, step, watch, deleteAll } = await setUp("v".repeat(valueBytes));
  const sinks = ["l", "m", "n"].map((rangeEnd) => watch({ rangeEnd, prevKv: true }));
  deleteAll();
  while (step());
  for (const sink of sinks) assert.deepEqual(shapeOf(sink.log), ["3:12000"]);
  assert.equal(Math.round(rows.all / KEYS.length), 2);
});

test("WatchHub: no watch sees the changes of an open transaction", async () => {
  const { store, hub, step, watch } = await setUp();
  const tx = store.begin();
  tx.deleteRange("k", "l", 3);
  const sink = watch({ rangeEnd: "k10002", startRevision: 2 });
  while (step());
  assert.deepEqual(shapeOf(sink.take()), ["2:2"]);
  hub.notify(tx.end() as RevisionChanges);
  while (step());
  assert.deepEqual(shapeOf(sink.take()), ["3:2"]);
});

for (const [size, end, count] of [
  ["many", "l", 12_000],
  ["a few", "k10200", 200],
] as const) {
  test(`watch: the events of ${size} deleted keys exceed the memory limit → only a watch that needs them whole is canceled`, async () => {
    const { step, watch, write } = await setUp("v".repeat(1_000), 150_000);
    while (step());
    const [whole, fragments] = [false, true].map((fragment) => watch({ prevKv: true, fragment }));
    const point = watch({ key: "k10005", rangeEnd: "", prevKv: true });
    write((tx) => tx.deleteRange("k", end));
    while (step());
    assert.deepEqual(
      whole.take().map(({ kind, compactRevision }) => [kind, compactRevision]),
      [["canceled", 4]],
    );
    assert.deepEqual(
      [fragments, point].map((sink) => eventsOf(sink.take()).length),
      [count, 1],
    );
  });
}
