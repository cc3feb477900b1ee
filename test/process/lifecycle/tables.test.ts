/** The lifecycle test's tables follow those of the product, and the manual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { FLAGS } from "../../../src/programs/server/config/flag-table.ts";
import {
  allRows,
  cellsOf,
  coverageReport,
  featurePairs,
  lineOf,
  parseCoverage,
} from "./coverage.ts";
import { FEATURES, randomSetup } from "./features.ts";
import { command } from "./manual.ts";
import { possibleSteps, STEPS } from "./steps.ts";

const random = new Prng(1);
const setups = Array.from({ length: 100 }, () => randomSetup(random));
const steps = new Set(setups.flatMap(possibleSteps));

/** The flags that meet none of the steps whose name begins so. */
function missedBy(name: string, flags: typeof FLAGS): string[] {
  const variants = [...steps].filter((step) => step.startsWith(name));
  const met = new Set(variants.map((step) => step.split(/[=/]/)[1]));
  return flags.map((flag) => flag.name).filter((flag) => !met.has(flag));
}

test("lifecycle tables: random clusters have every feature", () => {
  const chosen = new Set(setups.flatMap(({ features }) => features));
  assert.deepEqual([...chosen].sort(), Object.keys(FEATURES).sort());
});

test("lifecycle tables: each flag on which hosts must agree can drift", () => {
  const agreed = FLAGS.filter(({ agreement }) => agreement !== "none");
  assert.deepEqual(missedBy("drift", agreed), []);
});

test("lifecycle tables: each path and port can fail, because some feature sets its flag", () => {
  const resources = FLAGS.filter(
    ({ name, path, ignored }) => (path && !ignored) || name.startsWith("listen-"),
  );
  // That file would replace all other flags.
  assert.deepEqual(missedBy("fail-", resources), ["config-file"]);
});

test("manual: a command is taken from its page, and an example that is gone is an error", () => {
  const drain = (example: string) => command("fleet.md: Commands", "drain", { [example]: "h1" });
  assert.equal(drain("db3"), "holdfast ctl fleet drain h1");
  assert.throws(() => drain("db4"), /no "db4" in: holdfast ctl fleet drain db3/);
});

test("coverage report: lists the possible pairs and cells that have not run, and no others", () => {
  const pairs = featurePairs({ program: "current", members: 1, features: ["secret", "quotas"] });
  const cells = cellsOf("fail-clock=clock/ahead/leader/start");
  const report = coverageReport(new Set([...pairs, "revoke with auth", ...cells]));
  assert.match(report, /^Pairs of features: 1 of \d+ covered$/m);
  assert.match(report, /^ {2}not covered: quotas \+ replicas, server-certificate, standby,/m);
  assert.match(report, /^ {2}not covered: revoke with audit-file, audit-pipe, bucket,/m);
  assert.match(report, /^ {2}not covered: fail-clock=clock\/behind, clock\/hung, clock\/slow$/m);
  assert.match(report, /^Cells of the tables: 1 of \d+ covered$/m);
  assert.doesNotMatch(report, /own-ca \+ .*secret|clock\/ahead\/leader\/start/);
});

test("coverage: every step has a row", () => {
  const names = new Set(allRows().map((row) => row.split("=")[0]));
  assert.deepEqual(names, new Set(Object.keys(STEPS)));
});

test("coverage file: a line covers its row, its cell, and the features that were active", () => {
  const setup = { program: "current", members: 3, features: ["fleet", "auth"] } as const;
  const lines = [
    lineOf("abc", setup, "fail-clock=clock/ahead/leader/start"),
    lineOf("abd", { program: "0.8.0", members: 3, features: [] }, "upgrade"),
    // This says nothing about the current program.
    lineOf("abd", { program: "0.8.0", members: 3, features: [] }, "grow"),
  ];
  assert.deepEqual([...parseCoverage(lines.join(""))].sort(), [
    "auth + fleet",
    "fail-clock with auth",
    "fail-clock with fleet",
    "fail-clock=clock/ahead",
    "fail-clock=clock/ahead/leader/start",
    "upgrade",
  ]);
  assert.throws(() => parseCoverage("grow with auth\n"), /malformed line/);
});
