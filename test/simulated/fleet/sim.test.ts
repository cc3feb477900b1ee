/**
 * The seeds run in a process of their own, where promises cost less than under the test runner. The
 * long suite adds seeds only for the kinds that have no stage in the gate.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { run } from "../../support/harness/process.ts";
import { STRAYS } from "./sim-aftermath.ts";
import { MISHAPS } from "./sim-forks.ts";
import { INCIDENTS } from "./sim-incidents.ts";
import { ENDINGS } from "./sim-mishaps.ts";
import { MISTAKES } from "./sim-mistakes.ts";
import { KINDS } from "./sim-mixed.ts";
import { STEPS } from "./sim-procedures.ts";
import { FAULTS } from "./sim-world.ts";

/** Returns the names of what the seeds did. */
async function simulate(kind: string, first: number, count: number): Promise<string[]> {
  const args = [join(import.meta.dirname, "sim-main.ts"), String(first), String(count), kind];
  const { code, stdout, stderr } = await run(process.execPath, args, { deadlineMs: 5_000_000 });
  assert.equal(code, 0, stderr);
  return Object.keys(JSON.parse(stdout)).sort();
}

test("fleet simulation: keeps one cluster and a quorum with data, changes one member at a time, and converges", async () => {
  assert.ok((await simulate("faults", 1, 2)).length > 5);
});

test("fleet simulation: twenty seeds → every kind of fault occurs", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  assert.deepEqual(await simulate("faults", 1, 20), [...new Set(FAULTS)].sort());
});

test("fleet simulation: with replicas and switchovers among the faults → the same, and no replica votes unasked", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const faults = await simulate("replicas", 1, randomRuns(3, 300));
  assert.ok(
    faults.includes("vote at the second site") && faults.includes("cut-sites"),
    faults.join(),
  );
});

test("fleet simulation: single hardware faults → no host asks for an operator", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const faults = await simulate("hardware", 1, 3);
  assert.ok(faults.includes("rollback"), faults.join());
});

test("fleet simulation: rollbacks, copies and recoveries fork the timeline → one command resolves it, and discards only what it showed", async () => {
  const outcomes = await simulate("forks", 0, 2 * MISHAPS.length);
  for (const command of ["keep", "recover", "no command"])
    assert.ok(
      outcomes.some((outcome) => outcome.endsWith(command)),
      outcomes.join(),
    );
});

test("fleet simulation: an operator's mistakes, with agents, without and with both → who serves keeps serving, and one step ends the split", async () => {
  const pairs = KINDS.flatMap((kind) => MISTAKES.map((mistake) => `${kind}: ${mistake}`));
  const outcomes = await simulate("mistakes", 0, pairs.length);
  const seen = new Set(outcomes.map((outcome) => outcome.replace(/: \w+$/, "")));
  assert.deepEqual(seen, new Set(pairs));
});

test("fleet simulation: a stray host is left running through reboots and partitions → it never serves, and stops nobody", async () => {
  const pairs = KINDS.flatMap((kind) => STRAYS.map((mistake) => `${kind}: ${mistake}`));
  assert.deepEqual(await simulate("aftermath", 0, pairs.length), pairs.sort());
});

test("fleet simulation: failures with agents, without and with both → no fence without a split, and one command ends a split", async () => {
  const pairs = KINDS.flatMap((kind) => ENDINGS.map((ending) => `${kind}: ${ending}`));
  assert.deepEqual(await simulate("mishaps", 0, pairs.length), pairs.sort());
});

test("fleet simulation: a switchover between sites 40 ms apart → writes pause for less than a second", async (t) => {
  t.diagnostic((await simulate("pause", 1, randomRuns(1, 20))).join("\n"));
});

test("fleet simulation: a cut link or a killed leader at each step of a switchover → it finishes, and loses nothing", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const faults = await simulate("switchover", 0, randomRuns(STEPS, 300));
  assert.equal(new Set(faults.map((fault) => /\d+$/.exec(fault)?.[0])).size, STEPS);
});

test("fleet simulation: a site is lost, also during a switchover → the other recovers, and the first returns as replicas", async () => {
  const outcomes = await simulate("disaster", 0, 2);
  assert.ok(outcomes.includes("east cut off, recovered"), outcomes.join());
});

test("fleet simulation: health gives one cause for a mishap, whose advice ends it, and no error for planned work", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  assert.deepEqual(
    await simulate("incidents", 0, randomRuns(INCIDENTS.length, 204)),
    INCIDENTS.toSorted(),
  );
});
