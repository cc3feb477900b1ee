import assert from "node:assert/strict";
import { test } from "node:test";
import { readRecord, recordAfterDisaster } from "./record.ts";

test("recordAfterDisaster: a host was drained → it stays drained, except in a copy", () => {
  const row = JSON.stringify({ ...readRecord(undefined, "1"), drained: ["db3"] });
  const drainedAfter = (isCopy: boolean | undefined) => {
    const recovery = { incarnation: "2", at: "", memberId: "a", zones: [], isCopy };
    const lost = { id: "c", incarnation: "1" };
    return readRecord(recordAfterDisaster(row, lost, recovery), "2").drained;
  };
  assert.deepEqual([false, undefined, true].map(drainedAfter), [["db3"], ["db3"], []]);
});
