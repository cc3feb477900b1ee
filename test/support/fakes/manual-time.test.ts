import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "./manual-time.ts";

test("ManualTime: advance throws if a timer keeps rescheduling itself for the same instant", () => {
  // Regression: a simulation hung on a delay below the clock's resolution (seed 80894).
  const time = new ManualTime();
  const again = (): void => void time.after(1e-12, again);
  again();
  assert.throws(() => time.advance(1), /time stands still at 1000000 ms/);
});
