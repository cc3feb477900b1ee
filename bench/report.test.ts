import assert from "node:assert/strict";
import { test } from "node:test";
import { CASES } from "./cases.ts";
import { ratioOf, report, type Sample, showFigure, showRatio, table } from "./report.ts";

function sample(
  target: Sample["target"],
  round: number,
  throughput: number,
  caseName = "put-100",
): Sample {
  return { caseName, target, round, figures: { throughput, mean: 1000 / throughput } };
}

test("report: shows Holdfast-to-etcd ratios over two rounds, and the load generator's spare capacity", () => {
  const text = report([
    sample("etcd", 1, 10_000),
    sample("holdfast", 1, 40_000),
    sample("etcd", 2, 20_000),
    sample("holdfast", 2, 60_000),
    sample("null", 1, 200_000),
  ]);
  assert.match(text, /\| put, 100 clients +\| +3\.50 x \|/);
  assert.match(text, /throughput \| 15,000 \/s \| 50,000 \/s \| +3\.50 x/);
  assert.match(text, /\| +200,000 \| +50,000 \| +4\.00 x \| yes/);
});

test("report: flags a load generator that is too slow to saturate the server", () => {
  const text = report([
    sample("etcd", 1, 10_000),
    sample("holdfast", 1, 20_000),
    sample("null", 1, 50_000),
  ]);
  assert.match(text, /50,000 \| +20,000 \| +2\.50 x \| no/);
});

test("report: CPU time and peak RSS → one row with both ratios", () => {
  const run = { caseName: "c3-kube", round: 1 };
  const text = report([
    { ...run, target: "etcd", figures: { totalCpu: 8_000, peakRss: 2 ** 26 } },
    { ...run, target: "holdfast", figures: { totalCpu: 4_000, peakRss: 2 ** 27 } },
  ]);
  assert.match(text, /8000\.0 ms \| 4000\.0 ms \| 0\.500 x \| +64\.0 MB \| +128\.0 MB \| 2\.00 x/);
});

test("report: only etcd was measured → its figures and no ratios", () => {
  const text = report([sample("etcd", 1, 10_000)]);
  assert.match(text, /10,000 \/s/);
  assert.doesNotMatch(text, /Holdfast \/ etcd|NaN/);
});

test("report: samples given out of order are still paired by round", () => {
  const samples = [
    sample("etcd", 2, 20_000),
    sample("holdfast", 1, 40_000),
    sample("etcd", 1, 10_000),
    sample("holdfast", 2, 80_000),
  ];
  assert.equal(ratioOf(samples, "put-100", "throughput"), 4);
});

test("report: no samples → an empty report, not an error", () => {
  assert.equal(report([]).trim(), "");
});

test("report: table → columns lined up, numbers to the right", () => {
  assert.equal(
    table(
      ["case", "n"],
      [
        ["a", "1"],
        ["longer", "1,000"],
      ],
    ),
    ["| case   |     n |", "| ------ | ----: |", "| a      |     1 |", "| longer | 1,000 |"].join(
      "\n",
    ),
  );
});

test("report: each metric is shown in a readable unit", () => {
  assert.equal(showFigure(1_234.5, { unit: "per second" }), "1,235 /s");
  assert.equal(showFigure(0.1234, { unit: "ms" }), "0.123 ms");
  assert.equal(showFigure(64 * 1024 * 1024, { unit: "bytes" }), "64.0 MB");
  assert.equal(showFigure(Number.NaN, { unit: "ms" }), "");
  assert.equal(showRatio(0.3456), "0.346 x");
  assert.equal(showRatio(123.4), "123.4 x");
});

test("cases: names are unique", () => {
  const names = CASES.map((spec) => spec.name);
  assert.equal(new Set(names).size, names.length);
});
