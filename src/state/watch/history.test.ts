import assert from "node:assert/strict";
import { test } from "node:test";
import { ModelStore, WatchRecorder } from "#fakes";
import { createWatchHub } from "./hub.ts";

/** Regression: each fragment scanned all changes, so deleting a million keys took 20 s. */
test("History: sending a revision of 9 000 keys in fragments takes linear work", () => {
  const store = new ModelStore();
  const hub = createWatchHub(store, { progressIntervalMs: 1_000, fragmentBytesMax: 10_000 });
  const sink = new WatchRecorder();
  const watch = { startRevision: 0, progressNotify: false, filters: [], prevKv: false, watchId: 0 };
  hub.openStream(sink, 0).create({ ...watch, key: "a", rangeEnd: "b", fragment: true });
  const tx = store.begin();
  for (let at = 0; at < 9_000; at += 1) tx.put(`a${at}`, Buffer.from("v"), 0n);
  const made = tx.end();
  assert.ok(made !== undefined);
  let looks = 0;
  const changes = made.changes.map(({ type, key, record, sub }) => ({
    type,
    key,
    record,
    get sub() {
      looks += 1;
      return sub;
    },
  }));
  hub.notify({ revision: made.revision, changes });
  while (hub.step(1_000));
  const events = sink.take().flatMap((it) => (it.kind === "events" ? it.events : []));
  assert.deepEqual(
    events.map(({ key }) => key),
    changes.map(({ key }) => key),
  );
  assert.ok(looks < 2 * changes.length, `${looks} looks at ${changes.length} changes`);
});
