import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesText, secondsText } from "./measure-text.ts";

test("secondsText and bytesText: round a measurement, and show an unknown one as a dash", () => {
  const times = [undefined, 0.01234, 1.26, Number.MAX_VALUE, Infinity].map(secondsText);
  assert.deepEqual(times, ["-", "12 ms", "1.3 s", "very long", "very long"]);
  assert.deepEqual([undefined, 2_000].map(bytesText), ["-", "2.0 kB"]);
});
