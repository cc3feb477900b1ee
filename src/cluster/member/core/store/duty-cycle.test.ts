import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { dutyCycle } from "./duty-cycle.ts";

test("dutyCycle: pauses for as long as the work took", async () => {
  const time = new ManualTime();
  const rest = dutyCycle(time, time);
  const restsFrom = time.monotonicMs() + 5;
  time.advance(5);
  const rested = rest();
  assert.equal(time.nextDueMs, restsFrom + 5);
  time.advance(5);
  await rested;
  // Pauses that are too short for a timer accumulate.
  const short = rest();
  assert.deepEqual([time.nextDueMs, time.hasSoon], [undefined, true]);
  time.advance(1);
  await short;
  const second = rest();
  assert.equal(time.nextDueMs, time.monotonicMs() + 1);
  time.advance(1);
  await second;
});
