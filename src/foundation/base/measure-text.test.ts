import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesText, formatDuration, secondsText } from "./measure-text.ts";

test("secondsText and bytesText: round a measurement, and show an unknown one as a dash", () => {
  const times = [undefined, 0.01234, 1.26, Number.MAX_VALUE, Infinity].map(secondsText);
  assert.deepEqual(times, ["-", "12 ms", "1.3 s", "very long", "very long"]);
  assert.deepEqual([90, 150, 7_200, 259_199.9].map(secondsText), [
    "90.0 s",
    "2.5 min",
    "2.0 h",
    "3.0 days",
  ]);
  assert.deepEqual([undefined, 2_000].map(bytesText), ["-", "2.0 kB"]);
});

test("formatDuration: formats as Go does", () => {
  assert.deepEqual([0, 0.0005, 0.0125, 1.5, 2_000, 90_000, 3_661_001].map(formatDuration), [
    "0s",
    "500ns",
    "12.5µs",
    "1.5ms",
    "2s",
    "1m30s",
    "1h1m1.001s",
  ]);
});
