import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTER,
  host,
  stopped,
  urlsOf,
  voter,
} from "../../../test/support/fixtures/fleet-reports.ts";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { checkRestore, restoreText } from "./restore-check.ts";

const [EARLY, LATE] = [lineageOf("a:5"), lineageOf("a:9")];
const A = voter("a", LATE, { leader: "a" });
const B = { ...voter("b", LATE, { leader: "a" }), lineage: undefined, omitsLineage: true };

test("restoreText: the restore has seen the later writes in backups → they count all the same, and a silent host's are unknown", () => {
  const text = restoreText([A, B], [], chosenOver(EARLY, LATE));
  assert.match(
    text,
    /a is at .* with 4 writes that the restored state lacks\.\n {2}b is at .* with 4 writes/,
  );
  assert.ok(text.includes(`${urlsOf("c")[0]} does not respond, so its writes are unknown`));
});

test("restoreText: the file comes from etcd, and has no lineage → the loss is unknown, not none", () => {
  const restored = { ...lineageOf(""), unnamedUpTo: 1 };
  const imported = voter("a", { ...LATE, unnamedUpTo: 3 });
  assert.match(restoreText([imported], [], restored), /with an unknown number of writes/);
  assert.match(restoreText([A], [], restored), /a is at .* with an unknown number of writes/);
});

test("restoreText: an earlier restore has discarded the writes of a backup → they are not listed again", () => {
  const backups = [{ name: "old", lineage: LATE, revision: 10 }];
  assert.match(restoreText([A], backups, EARLY), /backups in old/);
  assert.doesNotMatch(
    restoreText([voter("a", chosenOver(EARLY, LATE))], backups, EARLY),
    /backups/,
  );
});

test("restoreText: the state comes from another cluster → a warning, which the cluster's own backup does not get", () => {
  assert.match(restoreText([A], [], lineageOf("z:3")), /^WARNING: it shares no known write/);
  assert.doesNotMatch(restoreText([A], [], EARLY), /WARNING/);
});

test("checkRestore: it replaces the host's cluster, and not an unrelated one that --join leads to", () => {
  const members = [{ ...A.member.members[0], peerUrls: urlsOf("x") }];
  const other = { ...voter("x", lineageOf("z:3"), { members }), cluster: { id: "f" } };
  const { plan } = checkRestore([A, B, other], []);
  assert.deepEqual([plan.replaces, plan.shown], [[CLUSTER], [LATE, LATE]]);
});

test("checkRestore: the host is cut off from a majority → a warning, and no choice against that majority", () => {
  const alone = voter("a", LATE);
  assert.deepEqual(checkRestore([alone], []).plan.replaces, []);
  assert.match(restoreText([alone], [], EARLY), /may still be running behind a network/);
  assert.deepEqual(checkRestore([alone, voter("b", LATE)], []).plan.replaces, [CLUSTER]);
});

test("checkRestore: on a standby, on a copy, or beside etcd → refused, with what to do", () => {
  const refusalOf = (...hosts) => checkRestore(hosts, []).refusal;
  assert.match(refusalOf(host("s", { cluster: CLUSTER }), A), /run this command on one of a$/);
  assert.match(refusalOf({ ...A, peerUrls: urlsOf("x") }), /may be a copy/);
  assert.match(refusalOf({ ...A, servers: urlsOf("c") }), /such as etcd.*stop it/);
});

test("restoreText: a host has a WAL without its data → its writes count, and it may be unmounted", () => {
  const text = restoreText([host("a", { orphanedWal: "/w", lineage: LATE })], [], EARLY);
  assert.match(text, /a has a WAL in \/w, with 4 writes that .*mounted/);
});

test("restoreText: the host runs no member → it still names the hosts that are silent", () => {
  const held = stopped(A, { stored: { memberId: "a", peerUrls: [], memberUrls: urlsOf("c") } });
  assert.ok(restoreText([held], [], EARLY).includes(`${urlsOf("c")[0]} does not respond`));
  const standby = host("s", { cluster: CLUSTER });
  assert.match(restoreText([standby], [], EARLY), /No member of cluster c responds.*unknown/);
});

test("restoreText: the host was replaced by a cluster that is silent → names that cluster", () => {
  const text = restoreText([stopped(A, { replacedBy: { id: "d" } })], [], EARLY);
  assert.match(text, /with cluster d,\nwhich may have served.*No host of cluster d responds/s);
});

test("restoreText: no host has a later write → the heading announces none", () => {
  assert.match(restoreText([A, B], [], LATE), /discards any writes that .*:\n {2}a .* no writes/);
});
