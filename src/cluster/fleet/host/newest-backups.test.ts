import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER, host, member, urlsOf } from "../../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import type { HostBackups, HostReport } from "../report.ts";
import { decideHost } from "./decide.ts";

function holder(name: string, has: Partial<HostBackups>, more: Partial<HostReport> = {}) {
  const own = { incarnation: "x", earlier: [], directory: `x-${name}`, isShared: false };
  const newest = { ...own, revision: 5, index: 9, ...has };
  return host(name, { bootstrapExpect: 2, backups: "restorable", newest, ...more });
}

/** The host that the fleet lets restore, or why it waits, as an empty host sees it. */
function restorer(...others: HostReport[]): string {
  const decision = decideHost(host("z", { bootstrapExpect: 2 }), others, undefined);
  if (decision.kind === "bootstrap-vote") return decision.bootstrapVote?.name ?? "";
  return decision.kind === "wait" ? decision.reason : decision.kind;
}

test("restore: the hosts have backups of their own → the one with the newest restores", () => {
  assert.equal(restorer(holder("a", {}), holder("b", {})), "a");
  assert.equal(restorer(holder("a", {}), holder("b", { revision: 6 })), "b");
  assert.equal(restorer(holder("a", {}), holder("b", { index: 10 })), "b");
  assert.equal(restorer(holder("a", { refusal: "no snapshot" }), holder("b", {})), "b");
  const later = { incarnation: "y", earlier: ["x"], revision: 4 };
  assert.equal(restorer(holder("a", {}), holder("b", later)), "b");
  assert.equal(
    restorer(holder("a", {}), holder("b", later), holder("c", { incarnation: "y" })),
    "c",
  );
});

test("restore: the newest state is unknown or out of reach → the hosts wait and say why", () => {
  const cases: [HostReport, RegExp][] = [
    [holder("b", { incarnation: "y" }), /unrelated clusters: a has x-a up to revision 5, b has/],
    [holder("b", { revision: 6 }, { bootstrapExpect: 0 }), /may not restore them: b has/],
    [holder("b", { revision: 6 }, { backups: "found" }), /may not restore them: b has/],
    [holder("b", { incarnation: "y", earlier: ["x"] }, { backups: "found" }), /may not restore/],
    [holder("b", { revision: 6, refusal: "a gap" }), /b has the newest .*: a gap/],
    [host("b", { backups: "found", backupsError: "denied" }), /b cannot tell .*: denied/],
    [holder("b", {}, { silent: ["c"] }), /may have newer backups \(c\)/],
  ];
  for (const [other, reason] of cases) assert.match(restorer(holder("a", {}), other), reason);
});

test("restore: the hosts share a location → one that is down, or has listed it later, delays nothing", () => {
  const later = holder(
    "b",
    { directory: "x-a", revision: 6 },
    { bootstrapExpect: 0, silent: ["c"] },
  );
  assert.equal(restorer(holder("a", {}), later), "a");
  assert.equal(restorer(holder("a", { isShared: true }, { silent: ["c"] })), "a");
});

test("restore: the hosts have different buckets → they wait for one that is down", () => {
  for (const backups of ["restorable", "found"] as const) {
    const other = holder("b", { isShared: true }, { backups, silent: ["c"] });
    assert.match(restorer(holder("a", { isShared: true }), other), /may have newer backups \(c\)/);
  }
});

test("restore: a standby forgets its cluster only if every member's host is back without it", () => {
  const standby = host("s", { cluster: CLUSTER });
  const kindBeside = (...others: HostReport[]): string =>
    decideHost(standby, others, undefined, ["a", "b"].flatMap(urlsOf)).kind;
  const a = holder("a", {});
  const restored = host("a", {
    cluster: { id: "d" },
    hasData: true,
    member: member("a", { leader: "a" }),
  });
  assert.equal(kindBeside(a, host("b")), "forget");
  assert.equal(kindBeside(restored, host("b")), "forget");
  assert.equal(kindBeside(a), "wait");
  assert.equal(kindBeside(a, host("b", { hasData: true })), "wait");
  assert.equal(kindBeside(a, host("b", { hasData: true, cluster: CLUSTER })), "wait");
  assert.equal(kindBeside(host("a"), host("b")), "wait", "nothing would be restored");
  assert.match(restorer(a, standby), /stop the agent on s, remove agent.json/);
});

test("restore: the backups have lineages → a host restores only if it covers the others, whatever the revisions", () => {
  const [early, late] = [lineageOf("p:5"), lineageOf("p:9")];
  const beside = (has: Partial<HostBackups>, more = {}): string =>
    restorer(holder("a", { lineage: late, revision: 50 }), holder("b", has, more));
  const recovered = { incarnation: "y", earlier: ["x"], revision: 99 };
  assert.equal(beside({ lineage: early, revision: 99 }), "a");
  assert.equal(beside({ lineage: chosenOver(early, late) }), "b");
  assert.equal(beside({ ...recovered, lineage: chosenOver(late) }), "b");
  assert.match(beside({ ...recovered, lineage: chosenOver(early) }), /are of different timelines/);
  assert.match(
    beside({ ...recovered, earlier: [], lineage: chosenOver(late) }),
    /are of different timelines/,
  );
  assert.match(beside({ lineage: lineageOf("p:5 q:6") }), /are of different timelines/);
  assert.match(beside({ lineage: lineageOf("p:5 q:6") }, { backups: "found" }), /may not restore/);
});
