import assert from "node:assert/strict";
import { test } from "node:test";
import { dataStep, withoutForks } from "#recovery";
import {
  rows,
  stopped,
  successor,
  urlsOf,
  voter,
} from "../../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import type { HostReport } from "../report.ts";
import { decideHost } from "./decide.ts";

const [EARLY, LATE, FORKED] = [lineageOf("a:5"), lineageOf("a:9"), lineageOf("a:5 b:7")];
const OMITTED = { lineage: undefined, omitsLineage: true };

function step(self: HostReport, ...others: HostReport[]): string {
  const { kind } = dataStep([self, ...others]);
  return kind === "run" ? decideHost(self, withoutForks(self, others), undefined).kind : kind;
}

test("an agent's step: the cluster was replaced → stops, and leaves only once its whole log is covered", () => {
  const [lacking, discarding] = [
    successor("c", chosenOver(EARLY)),
    successor("c", chosenOver(EARLY, LATE)),
  ];
  const held = stopped(voter("a", LATE), { replacedBy: lacking.cluster });
  assert.equal(step(voter("a", LATE), lacking), "set-replaced");
  assert.equal(step({ ...held, ...OMITTED }, discarding), "inspect");
  assert.equal(step(held), "wait");
  assert.equal(step(held, lacking), "wait");
  assert.equal(step(held, { ...discarding, ...OMITTED }), "wait");
  assert.equal(step({ ...held, logged: lineageOf("a:10") }, discarding), "wait");
  assert.equal(step(held, discarding), "leave");
});

test("an agent's step: the successor has no leader → stops all the same, and keeps its data", () => {
  const leader = successor("c", chosenOver(EARLY));
  const alone = { ...leader, member: { ...leader.member!, leader: undefined } };
  assert.equal(step(stopped(voter("a", EARLY)), alone), "set-replaced");
  const held = stopped(voter("a", EARLY), { replacedBy: alone.cluster });
  assert.equal(step(held, alone, voter("b", EARLY)), "wait");
  const serving = voter("b", EARLY, { leader: "b", isIncumbent: true });
  assert.equal(step(held, alone, serving), "set-replaced", "it returns to a cluster that serves");
  assert.equal(step(held, leader), "leave");
});

test("an agent's step: a removal → counts only from a side that has the member's writes", () => {
  const removal = { leader: "a", members: rows("abd"), removed: ["c"] };
  const steps = [EARLY, FORKED, LATE].map((one) =>
    step(voter("c", LATE), voter("a", one, removal)),
  );
  assert.deepEqual(steps, ["none", "none", "stop-removed"]);
});

test("an agent's step: a quarantined member is removed → its own repair stops it", () => {
  const leader = voter("a", LATE, { leader: "a", members: rows("abd"), removed: ["c"] });
  const kindIf = (isQuarantined: boolean): string =>
    dataStep([voter("c", LATE), leader], isQuarantined ? urlsOf("a") : undefined).kind;
  assert.deepEqual([kindIf(false), kindIf(true)], ["stop-removed", "none"]);
});

test("an agent's step: a quarantined member is removed, and all its peers have moved → it is stopped", () => {
  const leader = voter("a", LATE, { leader: "a", members: rows("abd"), removed: ["c"] });
  const moved = { ...leader, peerUrls: urlsOf("x") };
  assert.equal(dataStep([voter("c", EARLY), moved], urlsOf("a")).kind, "stop-removed");
});

test("an agent's step: a member in repair has no store → its repair goes on while a peer that it dials runs", () => {
  const remover = voter("b", LATE, { leader: "b", members: rows("b"), removed: ["c"] });
  const kindIf = (dialed: string): string =>
    dataStep([voter("c", EARLY, { members: [] }), remover], urlsOf(dialed)).kind;
  assert.deepEqual([kindIf("b"), kindIf("x")], ["none", "stop-removed"]);
});

test("an agent's step: the removal was rolled back → leaves for a leader that has its writes", () => {
  const removed = stopped(voter("c", LATE), { isRemoved: true });
  assert.equal(step(removed, voter("a", LATE, { leader: "a" })), "leave");
  assert.equal(step(removed, voter("a", EARLY, { leader: "a" })), "wait");
});

test("an agent's step: the member's addition was rolled back → stops once the leader has gone on", () => {
  const added = voter("d", EARLY, { members: rows("abd") });
  assert.equal(step(added, voter("a", EARLY, { leader: "a" })), "none");
  const leader = voter("a", FORKED, { leader: "a" });
  assert.equal(step(added, leader), "stop-removed");
  assert.equal(step({ ...added, lineage: LATE }, leader), "none");
  const members = rows("abd").map((row) => ({ ...row, name: "" }));
  assert.equal(step(voter("d", EARLY, { members }), leader), "none", "it is still joining");
});

test("without an agent: only a host that the member does not dial knows of its removal → it stops", () => {
  const removal = { leader: "b", members: rows("b"), removed: ["a"] };
  const kindIn = (members: string): string => {
    const self = { ...voter("a", EARLY, { members: rows(members) }), boot: undefined };
    return dataStep([self, voter("b", LATE, removal)]).kind;
  };
  assert.deepEqual([kindIn("acd"), kindIn("abc")], ["stop-removed", "none"]);
});

test("without an agent: an undialed host has removed an empty member, or one that serves → it stays", () => {
  const remover = voter("b", LATE, { leader: "b", members: rows("b"), removed: ["a"] });
  const self = { ...voter("a", EARLY, { members: rows("acd") }), boot: undefined };
  const empty = { ...self, cluster: { id: self.cluster!.id, incarnation: undefined } };
  assert.equal(dataStep([empty, remover]).kind, "none");
  const serving = voter("c", EARLY, { members: rows("acd"), isIncumbent: true });
  assert.equal(dataStep([self, remover, serving]).kind, "none");
});

test("an agent's step: a copy serves → stops only for an original that has its writes", () => {
  const copy = voter("x", LATE, { id: "a", leader: "a" });
  assert.equal(step(copy, stopped(voter("a", LATE))), "suspend");
  assert.equal(step(copy, stopped(voter("a", EARLY))), "none");
});

test("an agent's step: a copy without a leader has a higher index → it stops, and not the original", () => {
  const members = rows("abc").map((row) =>
    row.id === "a" ? { ...row, peerUrls: urlsOf("x") } : row,
  );
  const copy = voter("x", EARLY, { id: "a", applied: 99, members });
  assert.equal(step(voter("a", EARLY, { leader: "b" }), copy), "none");
  assert.equal(step(copy, voter("a", LATE, { leader: "b" })), "suspend");
});

test("an agent's step: a removed member is ahead of a report → asks an operator only if that is the leader's", () => {
  const removed = stopped(voter("c", LATE), { isRemoved: true });
  const reasonUnder = (leader: string) => {
    const remaining = voter("a", EARLY, { leader, members: rows("abd"), removed: ["c"] });
    return dataStep([removed, remaining]).reason;
  };
  assert.match(reasonUnder("c"), /until another host shows/);
  assert.match(reasonUnder("a"), /holdfast disaster/);
});
