import assert from "node:assert/strict";
import { test } from "node:test";
import { HandWrittenRun } from "./fixture.ts";

function story(): HandWrittenRun {
  const run = new HandWrittenRun();
  for (const value of ["1", "2"]) run.putNow("a", value);
  return run;
}

test("store checks: a member holds the acknowledged state at each revision → accepted", () => {
  const run = story();
  const states = new Map([2, 3].map((at) => [at, run.replay.range("a", "z", at)]));
  run.stores.push({ member: "m1", states });
  assert.deepEqual(run.problems(), []);
});

test("store checks: keys are missing, outdated, extra or unreadable → reported", () => {
  const wrong = story().replay;
  const old = wrong.range("a", "z", 2);
  const more = [...wrong.range("a", "z", 3), ...old];
  for (const pairs of [[], old, more, "damaged"]) {
    const run = story();
    run.stores.push({ member: "m1", states: new Map([[3, pairs]]) });
    assert.deepEqual(run.found, ["durable"]);
  }
});
