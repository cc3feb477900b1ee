import assert from "node:assert/strict";
import { test } from "node:test";
import { assessProbes, type ProbeOutcome, parseReport, type ProbeReport } from "./verdict.ts";

function isAtFault(
  outcomes: Record<string, ProbeOutcome>,
  reports: Record<string, ProbeReport>,
  heard: string[] = [],
): boolean {
  return assessProbes(
    "a",
    new Map(Object.entries(outcomes)),
    heard,
    new Map(Object.entries(reports)),
  ).isAtFault;
}

const failsToo = (...reaches: string[]): ProbeReport => ({
  asks: [],
  failed: ["a"],
  hears: [],
  reaches,
});

test("probe verdict: failed probes are a host's own fault only if it reaches nobody while running peers reach each other", () => {
  const lost = { b: "lost", c: "lost" } as const;
  assert.equal(isAtFault(lost, {}), false, "the others may be off");
  assert.equal(isAtFault(lost, { b: failsToo() }), false, "either of two could be the cause");
  assert.equal(
    isAtFault(lost, { b: { asks: [], failed: [], hears: [], reaches: ["c"] } }),
    false,
    "b has not tried",
  );
  assert.equal(isAtFault({ ...lost, d: "ok" }, { b: failsToo("c"), c: failsToo("b") }), false);
  assert.equal(isAtFault(lost, { b: failsToo("d") }), true);
  assert.equal(isAtFault(lost, { b: failsToo(), c: failsToo() }), true);
  assert.equal(
    isAtFault({ b: "too-large" }, { b: { asks: [], failed: [], hears: [], reaches: ["a"] } }),
    false,
  );
  assert.equal(isAtFault({ b: "too-large", c: "too-large" }, {}), true);
});

test("probe verdict: one-way packet loss with all peers is this host's fault only if one peer reaches another", () => {
  const lost = { b: "lost", c: "lost" } as const;
  const both = { b: failsToo(), c: failsToo() };
  const hearing = { ...failsToo(), hears: ["a"] };
  assert.equal(isAtFault(lost, both, ["b", "c"]), false);
  assert.equal(isAtFault(lost, { b: hearing, c: hearing }), false);
  assert.equal(isAtFault(lost, both, ["b"]), true);
  assert.equal(isAtFault(lost, { ...both, b: failsToo("c") }, ["b", "c"]), true);
  assert.equal(isAtFault({ b: "too-large", c: "too-large" }, {}, ["b", "c"]), true);
});

test("probe verdict: a damaged report → ignored", () => {
  for (const text of ["", "[]", '{"asks":7}']) assert.equal(parseReport(text), undefined);
  assert.deepEqual(parseReport(JSON.stringify(failsToo("b"))), failsToo("b"));
});
