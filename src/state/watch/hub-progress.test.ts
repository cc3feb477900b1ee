import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchRecorder } from "#fakes";
import { bench, watchOf, texts } from "../../../test/support/fixtures/watch-hub.ts";

test("WatchHub: a progress notification is sent only after an interval without events (WA-12)", () => {
  const { hub, stream, put, settle } = bench();
  stream.create(watchOf({ progressNotify: true }));
  stream.create(watchOf({ key: "b", progressNotify: true }));
  stream.create(watchOf({ key: "c" }));
  settle();
  hub.tick(10_000);
  hub.tick(10_999);
  put("b", "1");
  assert.deepEqual(texts(settle()), ["1:2 put b=1@2"]);
  hub.tick(11_000);
  assert.deepEqual(texts(settle()), ["progress 0:2"]);
  hub.tick(11_500);
  assert.deepEqual(settle(), []);
  hub.tick(12_000);
  assert.deepEqual(texts(settle()), ["progress 0:2", "progress 1:2"]);
});

test("WatchHub: a stream's jitter delays its progress notifications (WA-12)", () => {
  const { hub } = bench();
  const sink = new WatchRecorder();
  const stream = hub.openStream(sink, 100);
  stream.create(watchOf({ progressNotify: true }));
  sink.take();
  hub.tick(1);
  hub.tick(1_100);
  assert.deepEqual(sink.take(), []);
  hub.tick(1_101);
  assert.deepEqual(texts(sink.take()), ["progress 0:1"]);
});

test("WatchHub: ticks as far apart as the progress interval → one notification each (WA-12)", () => {
  const { hub } = bench();
  const sink = new WatchRecorder();
  hub.openStream(sink, 100).create(watchOf({ progressNotify: true }));
  hub.tick(1);
  hub.tick(1_002);
  sink.take();
  for (let tick = 2; tick < 50; tick += 1) {
    hub.tick(1 + tick * 1_000 + (tick % 2));
    assert.deepEqual(texts(sink.take()), ["progress 0:1"], `tick ${tick}`);
  }
});

test("WatchHub: a postponed progress notification is sent on a later tick (WA-12)", () => {
  const { hub, sink, stream, put, settle } = bench();
  stream.create(watchOf({ progressNotify: true, startRevision: 3 }));
  settle();
  hub.tick(1);
  hub.tick(2_000);
  assert.deepEqual(settle(), [], "the watch has not begun");
  put("b", "1");
  put("b", "2");
  settle();
  hub.tick(2_001);
  assert.deepEqual(texts(sink.take()), ["progress 0:3"]);
});

test("WatchHub: a requested progress response has ID -1 and the current revision (WA-13)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({}));
  settle();
  put("b", "1");
  stream.requestProgress();
  assert.deepEqual(texts(settle()), ["progress -1:2"]);
  stream.requestProgress();
  assert.deepEqual(texts(settle()), ["progress -1:2"]);
});

test("WatchHub: a progress response never overtakes the events up to its revision (WA-13, DV-07)", () => {
  const { hub, sink, stream, put } = bench();
  for (let at = 0; at < 500; at += 1) put("a", String(at));
  stream.create(watchOf({ startRevision: 2 }));
  stream.requestProgress();
  stream.requestProgress();
  put("a", "last");
  assert.deepEqual(texts(sink.take()), ["created 0:501"]);
  while (hub.step(10));
  const log = sink.take();
  const last = log.pop();
  assert.deepEqual(last, { kind: "progress", watchId: -1, revision: 502 });
  const sent = log.flatMap((response) => (response.kind === "events" ? response.events : []));
  assert.equal(sent.length, 501);
});

test("WatchHub: a progress request on a full sink is answered once the sink is ready (WA-13, DV-07)", () => {
  const { sink, stream, put, settle } = bench();
  stream.create(watchOf({}));
  sink.capacity = 1;
  put("a", "1");
  settle();
  put("a", "2");
  stream.requestProgress();
  assert.deepEqual(settle(), []);
  sink.capacity = 100;
  stream.ready();
  assert.deepEqual(texts(settle()), ["0:3 put a=2@3", "progress -1:3"]);
});

test("WatchHub: a progress request below a watch's start revision waits until that is next (WA-13)", () => {
  const { stream, put, settle } = bench();
  stream.create(watchOf({ startRevision: 3 }));
  settle();
  stream.requestProgress();
  assert.deepEqual(settle(), []);
  put("b", "1");
  assert.deepEqual(texts(settle()), ["progress -1:2"]);
});
