import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lineage } from "#lineage";
import {
  rows,
  stopped,
  successor,
  urlsOf,
  voter,
} from "../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { hasGivenWay, isOtherSideRunning } from "./choice.ts";
import { checkDisaster } from "./disaster-check.ts";
import type { Hosts } from "./facts.ts";

const [EARLY, LATE, FORKED] = [lineageOf("a:5"), lineageOf("a:9"), lineageOf("a:5 b:7")];
const LEADER = voter("a", FORKED, { leader: "a" });

test("checkDisaster: a fork → either side may be kept, and is shown the other's writes", () => {
  const kept = checkDisaster([LEADER, voter("c", LATE)], 0);
  assert.deepEqual([kept.plan?.kind, kept.plan?.shown], ["keep", [LATE]]);
  assert.match(kept.text, /c is at .* 4 writes that a lacks/);
  const { plan } = checkDisaster([voter("c", LATE), LEADER], 0);
  assert.deepEqual([plan?.kind, plan?.shown, plan?.isContested], ["recover", [FORKED], true]);
  assert.match(checkDisaster([LEADER, voter("c", EARLY)], 0).refusal ?? "", /has a leader/);
});

test("checkDisaster: on a host that follows no leader of a fenced side → names that leader", () => {
  const fenced = voter("a", FORKED, { leader: "a", isFenced: true });
  assert.match(checkDisaster([voter("c", EARLY), fenced], 0).refusal!, /fenced; .* command on a$/);
});

test("checkDisaster: on a host that waits for a silent side → says that it served, with or without a leader", () => {
  const { cluster } = successor("c", EARLY);
  const waitsFor = { cluster, names: "c", voterUrls: urlsOf("c"), index: 9 };
  for (const own of [LEADER, voter("a", FORKED)]) {
    const { plan, text } = checkDisaster([{ ...own, waitsFor }], 0);
    assert.deepEqual(plan?.replaces, [cluster]);
    assert.match(text, /a waits for the side of c, which served the clients/);
  }
});

test("checkDisaster: on a replaced host whose successor is silent → says that it may have served, and chooses over it", () => {
  const { cluster } = successor("c", LATE);
  const held = stopped(voter("a", FORKED), { replacedBy: cluster });
  const backup = { name: "2-c", incarnation: "2", lineage: chosenOver(LATE), revision: 10 };
  const { plan, text } = checkDisaster([held], 0, [backup]);
  assert.deepEqual(plan?.replaces, [cluster]);
  assert.match(text, /replaced the side of a with cluster d,\nwhich may have served the clients/);
  assert.match(text, /No host of cluster d responds, so its writes are unknown/);
  assert.match(text, /it stops serving when it reaches this side.*restore its backups instead/s);
  assert.doesNotMatch(checkDisaster([held, successor("c", LATE)], 0).text, /No host of/);
  assert.deepEqual(checkDisaster([{ ...held, peerUrls: urlsOf("x") }], 0).plan?.replaces, []);
});

test("checkDisaster: on a copy of a host that waits → the awaited side is not replaced, whether or not it responds", () => {
  const awaited = successor("c", LATE);
  const waitsFor = { cluster: awaited.cluster, names: "c", voterUrls: urlsOf("c"), index: 9 };
  const copy = { ...voter("a", FORKED), peerUrls: urlsOf("x"), waitsFor };
  for (const others of [[], [awaited]]) {
    const { plan, text } = checkDisaster([copy, ...others], 0);
    assert.deepEqual([plan?.isCopy, plan?.replaces, plan?.shown], [true, [], []]);
    assert.match(text, /a waits for the side of c.*stays apart/s);
  }
});

test("checkDisaster: newer backups → says that they are discarded, unless the host is a copy", () => {
  const backups = [{ name: "1-a", incarnation: "1", lineage: LATE, revision: 10 }];
  const original = checkDisaster([voter("c", EARLY)], 0, backups);
  assert.deepEqual(original.plan?.shown, [LATE]);
  assert.match(original.text, /discards any writes that it lacks:\n {2}The backups in 1-a/);
  const copy = checkDisaster([{ ...voter("c", EARLY), peerUrls: urlsOf("x") }], 0, backups);
  assert.deepEqual(copy.plan?.shown, []);
  assert.match(copy.text, /The original and its backups are not changed:\n {2}The backups in 1-a/);
});

test("checkDisaster: on a copy of a replaced member without an agent → is a copy, and leaves the successor alone", () => {
  const { cluster } = successor("c", LATE);
  const replaced = { ...voter("a", FORKED), replacedBy: cluster };
  assert.deepEqual(checkDisaster([replaced], 0).plan?.replaces, [cluster]);
  const { plan } = checkDisaster([{ ...replaced, peerUrls: urlsOf("x") }], 0);
  assert.deepEqual([plan?.isCopy, plan?.replaces], [true, []]);
});

test("checkDisaster: on a sole voter that waits at another address → replaces the awaited side only if that lists the address", () => {
  const awaited = successor("c", LATE);
  const waitsFor = { cluster: awaited.cluster, names: "c", voterUrls: urlsOf("c"), index: 9 };
  const sole = voter("a", FORKED, { leader: "a", members: rows("a"), isFenced: true });
  const moved = { ...sole, peerUrls: urlsOf("x"), waitsFor };
  for (const others of [[], [awaited]]) {
    const { plan, text } = checkDisaster([moved, ...others], 0);
    assert.deepEqual([plan?.kind, plan?.replaces, plan?.shown], ["keep", [], []]);
    assert.match(text, /stays apart/);
    assert.doesNotMatch(text, /stops? serving|other side stop/);
  }
  const lister = { ...awaited, member: { ...awaited.member!, members: rows("cx") } };
  assert.deepEqual(checkDisaster([moved, lister], 0).plan?.replaces, [awaited.cluster]);
});

test("checkDisaster: a leader waits for a silent fork of its own cluster → does not promise that the fork stops", () => {
  const waitsFor = { cluster: LEADER.cluster, names: "c", voterUrls: urlsOf("c"), index: 9 };
  const { plan, text } = checkDisaster([{ ...LEADER, waitsFor }], 0);
  assert.deepEqual([plan?.kind, plan?.replaces], ["keep", []]);
  assert.match(text, /If it\nis still serving .* either side may go on/);
  assert.doesNotMatch(text, /it stops serving/);
});

test("checkDisaster: on a replaced host → calls the successor silent exactly if none of its hosts responds", () => {
  const isSilent = (replacedBy, other): boolean =>
    /No host of/.test(checkDisaster([stopped(LEADER, { replacedBy }), other], 0).text);
  const next = successor("c", LATE);
  assert.ok(!isSilent(next.cluster, stopped(next, { replacedBy: { id: "f", incarnation: "3" } })));
  assert.ok(isSilent(LEADER.cluster, voter("b", FORKED)), "a host of its own side");
  const chosen = stopped(voter("c", chosenOver(LATE, FORKED)));
  assert.ok(!isSilent(LEADER.cluster, chosen), "the chosen side");
});

test("checkDisaster: another survivor has yet to notice that the leader is gone → reports a lost quorum, and no split", () => {
  const members = rows("abcde");
  const hosts = [voter("a", LATE, { members }), voter("b", LATE, { members, leader: "c" })];
  assert.match(checkDisaster(hosts, 0).text, /has no quorum: 3 of 5 .* may be missing/s);
});

test("checkDisaster: the other side has a leader but no write of its own → recovers", () => {
  const idle = voter("b", EARLY, { leader: "b", applied: 20, members: rows("abd") });
  assert.equal(checkDisaster([LEADER, idle], 0).plan?.kind, "recover");
  const deposed = voter("b", EARLY, { leader: "b" });
  assert.match(checkDisaster([LEADER, deposed], 0).refusal ?? "", /has a leader/);
});

test("checkDisaster: on a replaced host → replaces the successor only if that lacks its writes", () => {
  const other = successor("c", chosenOver(EARLY));
  const held = stopped(voter("a", LATE), { replacedBy: other.cluster });
  assert.deepEqual(checkDisaster([held, other], 0).plan?.replaces, [other.cluster]);
  const { refusal = "" } = checkDisaster([{ ...held, lineage: EARLY }, other], 0);
  assert.match(refusal, /already recovered on c/);
  const stopping = { ...held, lineage: undefined, omitsLineage: true };
  assert.match(checkDisaster([stopping, other], 0).refusal!, /is stopping.* again$/);
  const old = { ...other, lineage: undefined, member: { ...other.member!, leader: undefined } };
  assert.deepEqual(checkDisaster([held, old], 0).plan?.replaces, [other.cluster]);
});

test("checkDisaster: newer backups, or a member without an agent → names them", () => {
  const backup = { name: "1-a", incarnation: "1", lineage: LATE, revision: 10 };
  const { text, plan } = checkDisaster([{ ...voter("c", EARLY), servers: urlsOf("b") }], 0, [
    backup,
  ]);
  assert.match(text, /backups in 1-a reach revision 10[^]*the member at http:\/\/b:/);
  assert.doesNotMatch(text, /newest data/);
  assert.deepEqual([plan?.shown, plan?.revisionSeen], [[LATE], 10]);
});

test("isOtherSideRunning: a forked member → counts until its host has read its last writes", () => {
  const other = voter("c", LATE);
  const stopping = stopped(other, { lineage: undefined, omitsLineage: true });
  const hosts = [other, stopping, stopped(other), voter("b", FORKED)];
  const results = hosts.map((host) => isOtherSideRunning([LEADER, host]));
  assert.deepEqual(results, [true, true, false, false]);
});

test("hasGivenWay: the chosen host is replaced, emptied or has the other side's data → true", () => {
  assert.equal(hasGivenWay(LEADER, voter("a", chosenOver(FORKED, LATE))), false);
  assert.ok(hasGivenWay(LEADER, stopped(LEADER, { replacedBy: LEADER.cluster })));
  assert.ok(hasGivenWay(LEADER, { ...LEADER, hasData: false, lineage: undefined }));
  assert.ok(hasGivenWay(LEADER, voter("a", chosenOver(LATE, FORKED))));
});

test("checkDisaster: only backups differ, by a recovery → promises no stop, and counts no write", () => {
  const backup = { name: "1-a", incarnation: "2", lineage: chosenOver(EARLY), revision: 10 };
  const { text } = checkDisaster([LEADER], 0, [backup]);
  assert.match(text, /1-a reach revision 10, with no writes that \w+ lacks/);
  assert.doesNotMatch(text, /other side stop/);
});

test("checkDisaster: a rolled-back voter responds → says why it counts as lost", () => {
  const { text } = checkDisaster([voter("c", LATE), voter("a", EARLY, { hasLostData: true })], 0);
  assert.match(text, /^a is running, but cannot vote/m);
});

test("checkDisaster: on a host that has lost its disk → names the survivor, not a restore", () => {
  const lost = { hasData: false, cluster: undefined, lineage: undefined, stored: undefined };
  const empty = stopped(voter("a", EARLY), lost);
  assert.equal(
    checkDisaster([empty, voter("c", LATE)], 0).refusal,
    "a has no data; run this command on c",
  );
  assert.match(checkDisaster([empty], 0).refusal ?? "", /start a host that has the data/);
});

test("checkDisaster: the other side's leader is fenced → does not say that it serves", () => {
  const { text } = checkDisaster([LEADER, voter("c", LATE, { leader: "c", isFenced: true })], 0);
  assert.match(text, /^ {2}c is at revision/m);
});

test("checkDisaster: backups of a later restore have no lineage → names them by their ancestors", () => {
  const self = voter("c", EARLY);
  const files = { ancestors: [self.cluster.incarnation] };
  const backup = { name: "2-a", incarnation: "2", lineage: undefined, revision: 900 };
  assert.match(checkDisaster([self], 0, [{ ...backup, files }]).text, /2-a reach revision 900/);
  assert.doesNotMatch(checkDisaster([self], 0, [backup]).text, /2-a/);
});

test("checkDisaster: a host of the other side is still stopping → the command waits, and asks again", () => {
  const held = stopped(voter("c", LATE));
  const stopping = stopped(voter("b", LATE), { lineage: undefined, omitsLineage: true });
  assert.equal(checkDisaster([LEADER, held], 0).plan?.isContested, false);
  assert.equal(checkDisaster([LEADER, held, stopping], 0).plan?.isContested, true);
});

test("checkDisaster: a host has only just stopped for this successor → its whole log is shown", () => {
  const other = stopped(voter("a", EARLY), { logged: LATE });
  const { plan } = checkDisaster([successor("c", chosenOver(EARLY)), other], 0);
  assert.deepEqual(plan?.shown, [LATE]);
});

test("checkDisaster: backups → advises a restore only for lacking writes of no discarded side", () => {
  const isAdvised = (hosts: Hosts, incarnation: string, lineage: Lineage): boolean => {
    const { text } = checkDisaster(hosts, 0, [{ name: "x", incarnation, lineage, revision: 1e9 }]);
    assert.match(text, /The backups in x reach/);
    return /writes of x, restore its backups instead/.test(text);
  };
  const survivor = voter("c", EARLY);
  assert.ok(isAdvised([survivor], "1", LATE), "newer backups after a quorum loss");
  assert.ok(isAdvised([survivor], "2", chosenOver(LATE)), "a lost successor");
  assert.ok(isAdvised([voter("a", EARLY, { leader: "a" })], "1", LATE), "all disks rolled back");
  assert.ok(!isAdvised([survivor], "2", chosenOver(EARLY)), "only the revision is higher");
  assert.ok(!isAdvised([LEADER, voter("c", LATE)], "1", LATE), "the other side of a fork");
  for (const restored of [chosenOver(EARLY), chosenOver(LATE)]) {
    assert.ok(!isAdvised([LEADER, successor("c", restored)], "2", restored), "a mistaken restore");
    assert.ok(!isAdvised([LEADER], "2", restored), "a mistaken restore that is cut off");
  }
});
