import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTER,
  host,
  rows,
  stopped,
  successor,
  urlsOf,
  voter,
} from "../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import type { HostFacts, MemberFacts } from "./facts.ts";
import { Fence } from "./fence.ts";
import { forkFindings } from "./findings.ts";
import { nextSeatStep } from "./seats.ts";
import { verdictOn } from "./verdict.ts";

const [EARLY, LATE, FORKED] = [lineageOf("a:5"), lineageOf("a:9"), lineageOf("a:5 b:7")];
const [A, B] = ["a", "b"].map((name) => voter(name, LATE, { leader: "a" }));

function alone(name: string, more: Partial<MemberFacts> = {}): HostFacts {
  const own = voter(name, FORKED, { leader: name, members: rows(name), isRestored: true, ...more });
  return { ...own, cluster: { id: "e", incarnation: "3" } };
}

function fenced(...hosts: HostFacts[]): string {
  return hosts
    .filter((self) => verdictOn([self, ...hosts.filter((one) => one !== self)]).kind === "fence")
    .map(({ name }) => name)
    .join("");
}

const asFenced = (one: HostFacts): HostFacts => ({
  ...one,
  member: { ...one.member!, isFenced: true },
});

const serving = (one: HostFacts): HostFacts => ({
  ...one,
  listedUrls: [],
  member: { ...one.member!, isIncumbent: true },
});
/** Restored from a backup with the writes EARLY. USED has accepted writes since. */
const UNUSED = { ...alone("c"), lineage: chosenOver(EARLY) };
const USED = {
  ...UNUSED,
  lineage: { ...EARLY, spans: [...UNUSED.lineage.spans, { name: "b", index: 9, writes: 2 }] },
};

test("verdictOn: one side serves → the one that starts later is fenced, whatever it holds", () => {
  assert.equal(fenced(serving(A), B, USED), "c");
  assert.equal(fenced(A, B, serving(UNUSED)), "ab");
});

test("verdictOn: both sides start → a restore goes on only if it has accepted writes", () => {
  assert.deepEqual([fenced(A, B, USED), fenced(A, B, UNUSED)], ["ab", "c"]);
});

test("verdictOn: both sides serve → a restore never goes on, and a recovery only if it has accepted writes", () => {
  const beside = (one: HostFacts): string => fenced(serving(A), serving(B), serving(one));
  const record = { predecessors: [], formerUrls: urlsOf("a") };
  const recovered = (one: HostFacts): HostFacts => ({ ...one, member: { ...one.member, record } });
  assert.deepEqual([USED, UNUSED].map(beside), ["c", "c"]);
  assert.deepEqual([USED, UNUSED].map(recovered).map(beside), ["ab", "c"]);
});

test("verdictOn: `disaster restore` behind a partition, and both sides serve → the majority goes on, unless it was shown", () => {
  const restored = serving(successor("c", USED.lineage));
  const verdictsWith = (more: object) => {
    const record = { ...restored.member.record, formerUrls: urlsOf("a"), ...more };
    const c = { ...restored, member: { ...restored.member, isRestored: true, record } };
    return [verdictOn([serving(A), c]), verdictOn([c, serving(A)])];
  };
  const [majority, stray] = verdictsWith({ isFromBackup: true });
  assert.deepEqual([majority.kind, stray.kind], ["run", "fence"]);
  assert.match(stray.reason, /^it was restored from a backup/);
  assert.deepEqual(
    verdictsWith({ isFromBackup: true, chosenOver: [CLUSTER] }).map(({ kind }) => kind),
    ["set-replaced", "run"],
  );
});

test("verdictOn: both sides serve, and both began with a restore → the one with more voters goes on", () => {
  const spans = [...UNUSED.lineage.spans.slice(0, -1), { name: "first", index: 6, writes: 0 }];
  const lineage = { ...EARLY, spans: [...spans, { name: "x", index: 9, writes: 2 }] };
  const majority = ["a", "b"].map((name) =>
    serving(voter(name, lineage, { leader: "a", isRestored: true })),
  );
  for (const id of ["1", "e"])
    assert.equal(fenced(...majority, serving({ ...USED, cluster: { id } })), "c");
});

test("verdictOn: a restore with writes serves on the previous release → the sides rank each other as that does", () => {
  assert.equal(fenced(serving(A), serving(B), { ...serving(USED), listedUrls: undefined }), "ab");
});

test("verdictOn: hosts were restored apart → one serves if their flags list each other, and else all do", () => {
  const restored = (name: string, listed: string): HostFacts => ({
    ...alone(name, { isJustRestored: true }),
    cluster: { id: name, incarnation: name },
    listedUrls: listed.split("").flatMap((one) => urlsOf(one)),
  });
  assert.equal(fenced(...["a", "b", "c"].map((name) => restored(name, "abc"))), "ab");
  assert.equal(fenced(restored("a", "ab"), restored("x", "abx")), "");
});

test("verdictOn: only a follower of the side that serves is in reach → the newcomer is fenced", () => {
  const follower = serving(alone("c", { leader: "d", members: rows("cde") }));
  assert.equal(verdictOn([A, B, follower]).kind, "fence");
});

test("verdictOn: a follower sees the other side before its own leader → its fence binds nobody", () => {
  const verdict = verdictOn([B, serving(UNUSED)]);
  assert.deepEqual([verdict.kind, verdict.wait], ["fence", undefined]);
  assert.equal(fenced(serving(A), asFenced(B), serving(UNUSED)), "c");
});

test("verdictOn: a restore has discarded the writes of backups → it is no choice against a running side", () => {
  assert.equal(fenced(serving(A), B, { ...UNUSED, lineage: chosenOver(EARLY, LATE) }), "c");
});

test("verdictOn: a recovery has not seen a side that serves → it waits, until an operator chooses it", () => {
  const recovered = successor("c", chosenOver(EARLY, LATE));
  const kinds = (own: HostFacts, other: HostFacts): string[] => [
    verdictOn([own, other]).kind,
    verdictOn([other, own]).kind,
  ];
  assert.deepEqual(kinds(serving(A), recovered), ["run", "fence"]);
  assert.deepEqual(kinds(A, serving(recovered)), ["set-replaced", "run"]);
  const record = { ...recovered.member!.record!, chosenOver: [CLUSTER] };
  const chosen = asFenced({ ...recovered, member: { ...recovered.member!, record } });
  assert.deepEqual(kinds(serving(A), chosen), ["set-replaced", "run"]);
});

test("verdictOn: a side was chosen over a silent recovery that had discarded its backups → it serves", () => {
  const recovered = serving(successor("c", chosenOver(EARLY, LATE)));
  const record = { predecessors: [recovered.cluster], chosenOver: [recovered.cluster] };
  const kept = voter("a", chosenOver(LATE), { leader: "a", record });
  assert.deepEqual(
    [verdictOn([kept, recovered]).kind, verdictOn([recovered, kept]).kind],
    ["run", "set-replaced"],
  );
});

test("verdictOn: a fence → does not claim which side served first, which no host knows", () => {
  const verdict = verdictOn([alone("c", { isRestored: false }), serving(A)]);
  assert.match(JSON.stringify(verdict), /the side of a serves the clients"/);
});

test("verdictOn: the recovery that replaced a host is undone → it serves again once all members show that", () => {
  const held = { ...voter("a", LATE), replacedBy: successor("c", EARLY).cluster };
  const [b, c] = [{ ...held, ...voter("b", LATE) }, voter("c", EARLY)];
  assert.deepEqual(verdictOn([held, b, c]), { kind: "set-replaced", by: undefined });
  assert.equal(verdictOn([held, b]).kind, "wait");
  assert.equal(verdictOn([held, b, stopped(successor("c", EARLY))]).kind, "wait");
});

test("verdictOn: a restored host → is fenced before it leads, unless the others have no leader", () => {
  const restored = alone("c", { isJustRestored: true, leader: undefined });
  assert.equal(fenced(A, restored), "c");
  assert.equal(fenced(voter("a", LATE), restored), "");
});

test("verdictOn: a restored host has the ID of another host's member → is no copy, and is fenced", () => {
  const members = [{ ...rows("c")[0], id: "a" }];
  for (const isJustRestored of [true, false]) {
    assert.equal(
      fenced(serving(A), B, alone("c", { isJustRestored, id: "a", leader: "a", members })),
      "c",
    );
  }
});

test("verdictOn: a restore registered a wrong URL → the host is fenced only at an address of its old cluster", () => {
  const restored = (name: string, url: string): HostFacts => {
    const members = [{ ...rows(name)[0], peerUrls: urlsOf(url) }];
    return alone(name, { isJustRestored: true, members });
  };
  for (const url of ["a", "x"]) {
    assert.equal(fenced(A, B, restored("c", url)), "c");
    assert.equal(fenced(A, B, restored("y", url)), "");
  }
});

test("verdictOn: a member was forced to run alone → the majority that it removed is fenced, unless it served first", () => {
  const forced = { ...alone("c", { removed: ["a", "b"] }), cluster: CLUSTER };
  assert.equal(fenced(A, forced), "a");
  assert.equal(fenced(serving(A), forced), "c");
  assert.equal(fenced(serving(A), serving(forced)), "c");
});

/** `self` after it has found that the side of `others` serves. */
function waiting(self: HostFacts, ...others: HostFacts[]): HostFacts {
  const { wait } = verdictOn([self, ...others.map(serving)]);
  assert.ok(wait);
  return { ...asFenced(self), waitsFor: wait };
}

test("verdictOn: a side that waits → fences nobody, and of two that wait for each other one goes on", () => {
  assert.equal(fenced(waiting(USED, A, B), A, B), "c");
  assert.equal(fenced(waiting(A, UNUSED), asFenced(B), UNUSED), "ab");
  assert.equal(fenced(waiting(A, UNUSED), waiting(UNUSED, A, B)), "c");
});

test("verdictOn: the side that a host waits for is silent, stopped, leaderless or empty → the wait goes on", () => {
  const c = waiting(UNUSED, A, B);
  for (const others of [[], [stopped(A), stopped(B)], [voter("a", LATE)], [host("a"), host("b")]])
    assert.deepEqual(verdictOn([c, ...others]).wait, c.waitsFor);
});

test("verdictOn: a wait → ends with a choice, or when the other side has given way or was undone", () => {
  const c = waiting({ ...UNUSED, member: { ...UNUSED.member, applied: 20 } }, A, B);
  const spans = [...c.lineage.spans, { name: "choice", index: 21, writes: 0 }];
  assert.equal(verdictOn([{ ...c, lineage: { ...c.lineage, spans } }]).kind, "run");
  assert.equal(verdictOn([c, { ...A, replacedBy: c.cluster }]).kind, "run");
  assert.equal(verdictOn([waiting(A, USED), voter("c", EARLY)]).kind, "run");
});

test("verdictOn: a peer has stored a wait → a host takes it over, unless its side has been serving", () => {
  const { waitsFor } = waiting(A, USED);
  const peer = { ...asFenced(B), waitsFor };
  assert.deepEqual(verdictOn([A, peer]).wait, waitsFor);
  assert.deepEqual(verdictOn([voter("a", LATE), peer]).wait, waitsFor);
  assert.equal(fenced(serving(A), peer), "");
});

test("verdictOn: a copy at other addresses, or an old report of a leader → nobody is fenced", () => {
  assert.equal(fenced(A, B, alone("x", { isJustRestored: true })), "");
  const members = rows("abc").map((row) =>
    row.id === "c" ? { ...row, peerUrls: urlsOf("x") } : row,
  );
  assert.equal(fenced(A, B, voter("x", FORKED, { id: "c", leader: "c", members })), "");
  assert.equal(fenced(A, B, voter("c", EARLY, { leader: "c" })), "");
});

test("verdictOn: a WAL without its data → goes only if the leader is known to have its writes", () => {
  const kinds = [EARLY, FORKED, undefined].map(
    (lineage) => verdictOn([host("c", { cluster: CLUSTER, orphanedWal: "/w", lineage }), A]).kind,
  );
  assert.deepEqual(kinds, ["leave", "wait", "wait"]);
});

test("verdictOn: a replaced member → the same whether an agent has stopped it or not", () => {
  for (const [lineage, kind] of [
    [chosenOver(EARLY), "wait"],
    [chosenOver(EARLY, LATE), "leave"],
  ] as const) {
    const chosen = successor("c", lineage);
    const running = { ...A, replacedBy: chosen.cluster };
    assert.deepEqual(
      [running, stopped(running)].map((one) => verdictOn([one, chosen]).kind),
      [kind, kind],
    );
  }
});

test("Fence: a member is the incumbent after three election timeouts, and through an election", () => {
  const fence = new Fence(100);
  const at = (nowMs: number, self: HostFacts): boolean => {
    fence.update({ kind: "run" }, self, nowMs);
    return fence.isIncumbent(nowMs);
  };
  const leaderless = voter("a", LATE);
  assert.deepEqual(
    [at(0, leaderless), at(100, A), at(399, A), at(400, A)],
    [false, false, false, true],
  );
  assert.deepEqual([at(500, leaderless), at(999, A)], [true, true]);
  assert.deepEqual(
    [at(1_000, leaderless), at(1_500, leaderless), at(1_600, A)],
    [true, false, false],
  );
});

test("nextSeatStep: a replaced host → gets a learner only once its writes are covered", () => {
  const waiting = { ...A, boot: undefined, replacedBy: successor("c", EARLY).cluster };
  assert.equal(nextSeatStep([successor("c", chosenOver(EARLY)), waiting]), undefined);
  const step = nextSeatStep([successor("c", chosenOver(EARLY, LATE)), waiting]);
  assert.deepEqual(step, { kind: "add", peerUrls: urlsOf("a") });
});

test("forkFindings: a host without a leader → names all hosts of the side that serves", () => {
  const [finding] = forkFindings([voter("c", FORKED), { ...A, dataDirectory: "/my data" }, B]);
  assert.match(finding!.action, /`holdfast disaster '\/my data'` on a$/);
  assert.match(finding!.problem, /served only by a, b$/);
});

test("forkFindings: nobody leads → reports a fork, but no host that is only ahead", () => {
  const counts = [FORKED, EARLY].map(
    (own) => forkFindings([voter("a", own), voter("b", LATE)]).length,
  );
  assert.deepEqual(counts, [1, 0]);
});

test("verdictOn: a new member of the chosen incarnation does not know it yet → is not replaced", () => {
  const [chosen, added] = [successor("a", LATE), { ...rows("d")[0], name: "" }];
  const joiner = { ...voter("d", lineageOf("")), cluster: { id: CLUSTER.id } };
  const kindOf = (self: HostFacts, leader: string | undefined, row = added) => {
    const member = { ...chosen.member!, isIncumbent: true, leader, members: [...rows("a"), row] };
    return verdictOn([self, { ...chosen, cluster: { ...CLUSTER, incarnation: "2" }, member }]).kind;
  };
  assert.deepEqual([kindOf(joiner, "a"), kindOf(joiner, undefined)], ["run", "run"]);
  assert.equal(kindOf({ ...joiner, cluster: CLUSTER }, "a"), "set-replaced");
  assert.equal(kindOf(joiner, "a", { ...added, id: "e" }), "set-replaced");
});

test("forkFindings: one cluster's hosts were restored from different files → it says so", () => {
  const [a, b] = [EARLY, LATE].map((lineage, at) => {
    const spans = [...lineage.spans, { name: `file${at}`, index: 3, writes: 0 }];
    return voter("ab"[at], { ...lineage, spans }, { leader: undefined, isJustRestored: true });
  });
  assert.match(
    forkFindings([a, b])[0].problem,
    /^the hosts were restored from different snapshots/,
  );
});
