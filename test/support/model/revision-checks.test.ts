import assert from "node:assert/strict";
import { test } from "node:test";
import { HandWrittenRun } from "./fixture.ts";
import { kv, range } from "./history.ts";
import { revisionProblems } from "./revision-checks.ts";

const READ = { ...kv([range("a")]), isSerializable: true };

function found({ record }: HandWrittenRun): string[] {
  return revisionProblems(record).map(({ text }) => text.replace(/.* was told /, ""));
}

test("revision checks: an older revision in a concurrent call, or from another member → accepted", () => {
  const run = new HandWrittenRun();
  const concurrent = run.call(READ);
  run.putNow("a", "1");
  concurrent.done(1);
  const response = { revision: 1, isSuccess: true, results: [], ttlSeconds: 0 };
  run.recorder.returned(run.recorder.call("c", "m2", READ), { kind: "ok", response });
  assert.deepEqual(found(run), []);
});

test("revision checks: a serializable read is behind only another client → accepted", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  run.call(READ, "other").done(1);
  assert.deepEqual(found(run), []);
});

test("revision checks: a read and a new watch are behind an earlier write → both reported", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  run.call(READ).done(1);
  run.watch({}, 1);
  assert.deepEqual(found(run), ["revision 1 after 2", "revision 1 after 2"]);
});

test("revision checks: a read and a progress notification are behind an event → both reported", () => {
  const run = new HandWrittenRun();
  const watch = run.watch();
  run.show(watch, run.put("a", "1"));
  run.call({ ...READ, isSerializable: false }).done(1);
  run.progress(watch, 1);
  assert.deepEqual(found(run), ["revision 1 after 2", "progress 1 after 2"]);
});
