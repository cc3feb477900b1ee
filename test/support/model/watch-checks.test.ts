import assert from "node:assert/strict";
import { test } from "node:test";
import { HandWrittenRun, withPrevious } from "./fixture.ts";
import type { HistoryEvent } from "./history.ts";

/** Revisions 2 to 4: a=1, then a=2 and b=2 at once, then a is gone. */
function story(): HandWrittenRun {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  const open = run.call({
    kind: "kv",
    compares: [],
    success: [
      { kind: "put", key: "a", value: "2", lease: "0" },
      { kind: "put", key: "b", value: "2", lease: "0" },
    ],
    failure: [],
    isSerializable: false,
  });
  const pair = { lease: "0", modRevision: 3 };
  run.happens(
    { type: "put", pair: { key: "a", value: "2", createRevision: 2, version: 2, ...pair } },
    { type: "put", pair: { key: "b", value: "2", createRevision: 3, version: 1, ...pair } },
  );
  open.done(3);
  run.call({
    kind: "kv",
    compares: [],
    success: [{ kind: "delete", key: "a", rangeEnd: "" }],
    failure: [],
    isSerializable: false,
  });
  run.delete("a");
  return run;
}

function at(run: HandWrittenRun, revision: number, sub = 0): HistoryEvent {
  return run.chronicle.get(revision)?.[sub] as HistoryEvent;
}

test("watch checks: all events in order, with progress notifications → accepted", () => {
  const run = story();
  const watch = run.watch({ wantsProgress: true });
  run.show(watch, 2, 3);
  run.progress(watch, 3);
  run.show(watch, 4);
  run.progress(watch, 4);
  watch.isOpenAtEnd = true;
  assert.deepEqual(run.problems(), []);
});

test("watch filter check: an event outside the range or filter → reported", () => {
  const run = story();
  run.show(run.watch({ key: "b", rangeEnd: "" }), 2);
  assert.deepEqual(run.found, ["watch filter"]);
  const other = story();
  other.show(other.watch({ filter: "noDelete" }), 2, 3, 4);
  assert.deepEqual(other.found, ["watch filter"]);
});

test("watch ordered check: an older revision after a newer one → reported", () => {
  const run = story();
  const watch = run.watch({ startRevision: 2 });
  run.show(watch, 2, 3);
  run.show(watch, 2);
  assert.deepEqual(run.found, ["watch ordered"]);
});

test("watch unique check: the same revision twice → reported", () => {
  const run = story();
  const watch = run.watch();
  run.show(watch, 2);
  run.show(watch, 2);
  assert.deepEqual(run.found, ["watch unique"]);
});

test("watch atomic check: a transaction split over responses that are not fragments → reported", () => {
  const run = story();
  const watch = run.watch();
  run.showEvents(watch, [at(run, 2), at(run, 3, 0)]);
  run.showEvents(watch, [at(run, 3, 1)]);
  assert.deepEqual(run.found, ["watch atomic"]);
  const fragments = story();
  const other = fragments.watch();
  fragments.showEvents(other, [at(fragments, 2), at(fragments, 3, 0)], true);
  fragments.showEvents(other, [at(fragments, 3, 1)]);
  assert.deepEqual(fragments.problems(), []);
});

test("watch reliable check: a gap, an invented event, or missing final events → reported", () => {
  const gap = story();
  const watch = gap.watch();
  gap.show(watch, 2);
  gap.show(watch, 4);
  assert.deepEqual(gap.found, ["watch reliable"]);
  const invented = story();
  const event = at(invented, 2);
  const pair = { ...event.pair, value: "other" };
  invented.showEvents(invented.watch(), [{ ...event, pair }]);
  assert.deepEqual(invented.found, ["watch reliable"]);
  const short = story();
  const last = short.watch();
  short.show(last, 2, 3);
  last.isOpenAtEnd = true;
  assert.deepEqual(short.found, ["watch reliable"]);
});

test("watch resumable check: events skipped at the start revision, or sent from before it → reported", () => {
  const late = story();
  late.show(late.watch({ startRevision: 2 }), 3);
  assert.deepEqual(late.found, ["watch resumable"]);
  const early = story();
  early.show(early.watch({ startRevision: 3 }), 2, 3);
  assert.deepEqual(early.found, ["watch resumable"]);
});

test("watch bookmarkable check: a progress notification ahead of the events → reported", () => {
  const ahead = story();
  const watch = ahead.watch();
  ahead.show(watch, 2);
  ahead.progress(watch, 3);
  assert.deepEqual(ahead.found, ["watch bookmarkable"]);
});

test("watch prev_kv check: a missing or unrequested previous value → reported", () => {
  const right = story();
  const watch = right.watch({ wantsPrevious: true });
  right.showEvents(watch, [at(right, 2)]);
  right.showEvents(watch, [withPrevious(at(right, 3), at(right, 2).pair), at(right, 3, 1)]);
  right.showEvents(watch, [withPrevious(at(right, 4), at(right, 3).pair)]);
  assert.deepEqual(right.problems(), []);
  const missing = story();
  missing.show(missing.watch({ wantsPrevious: true }), 2, 3);
  assert.deepEqual(missing.found, ["watch prev_kv"]);
  const unasked = story();
  unasked.showEvents(unasked.watch({ startRevision: 3 }), [
    withPrevious(at(unasked, 3), at(unasked, 2).pair),
    at(unasked, 3, 1),
  ]);
  assert.deepEqual(unasked.found, ["watch prev_kv"]);
});

test("watch reliable check: canceled by a compaction that was never requested → reported", () => {
  const run = story();
  run.cancel(run.watch(), 3);
  assert.deepEqual(run.found, ["watch reliable"]);
  const asked = story();
  asked.call({ kind: "compact", revision: 3 }).done(4);
  asked.cancel(asked.watch(), 3);
  assert.deepEqual(asked.problems(), []);
});
