import assert from "node:assert/strict";
import { test } from "node:test";
import { HandWrittenRun } from "./fixture.ts";
import { kv, range } from "./history.ts";

function story(): HandWrittenRun {
  const run = new HandWrittenRun();
  for (const value of ["1", "2", "3"]) run.putNow("a", value);
  return run;
}

test("compaction checks: an old revision is served before the compaction and refused after it → accepted", () => {
  const run = story();
  run.call(kv([range("a", "", 2)])).done(4);
  run.call({ kind: "compact", revision: 3 }).done(4);
  run.call(kv([range("a", "", 2)])).refused("required revision has been compacted");
  run.call(kv([range("a", "", 3)])).done(4);
  assert.deepEqual(run.problems(), []);
});

test("compaction checks: a compacted revision is served, or a retained one is refused → reported", () => {
  const answered = story();
  answered.call({ kind: "compact", revision: 3 }).done(4);
  answered.call(kv([range("a", "", 2)])).done(4);
  assert.deepEqual(answered.found, ["compaction"]);
  const refused = story();
  refused.call({ kind: "compact", revision: 3 }).done(4);
  refused.call(kv([range("a", "", 3)])).refused("required revision has been compacted");
  assert.deepEqual(refused.found, ["compaction"]);
});
