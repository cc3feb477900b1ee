import assert from "node:assert/strict";
import { test } from "node:test";
import { drawPlot } from "./plot.ts";

test("plot: two servers → their failed requests are counted, and drawn to one scale", () => {
  const healthy = { prompt: 50, slow: 0, failed: 0 };
  const svg = drawPlot("kill:leader", [
    { server: "a", failureAtMs: 500, timeline: [healthy, { prompt: 20, slow: 5, failed: 25 }] },
    { server: "b", failureAtMs: 0, timeline: [{ prompt: 9, slow: 0, failed: 1 }] },
  ]);
  assert.match(svg, /a: 25 of 100 failed\. b: 1 of 10 failed/);
  assert.match(svg, /"#b3261e" d="M200 112h159v50h-159z"/);
  assert.match(svg, /"#e69f00" d="M200 102h159v10h-159z"/);
  assert.match(svg, /"#b3261e" d="M380 160h159v2h-159z"/);
  assert.match(svg, /dasharray="3" d="M200 /);
});
