import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER, host } from "../../../../test/support/fixtures/fleet-reports.ts";
import { decideHost, holdersAfter } from "./decide.ts";

test("decideHost: a host that had data falls silent → no cluster is created until it responds empty", () => {
  const self = host("a", { bootstrapExpect: 1 });
  const seen = holdersAfter([], [self, host("r", { cluster: CLUSTER, hasData: true })]);
  const silent = holdersAfter(seen, [self]);
  assert.match(JSON.stringify(decideHost(self, [], undefined, [], silent)), /r had data and no/);
  const emptied = holdersAfter(silent, [self, host("r")]);
  assert.equal(decideHost(self, [host("r")], undefined, [], emptied).kind, "bootstrap");
});

test("decideHost: --initial-restore-from holds no backups → no empty cluster, unless a host can restore", () => {
  const self = host("a", { bootstrapExpect: 1, missingBackups: "/backups" });
  assert.match(
    JSON.stringify(decideHost(self, [], undefined)),
    /a finds no backups in .*\/backups/,
  );
  const other = host("b", { bootstrapExpect: 1, backups: "restorable" });
  assert.doesNotMatch(JSON.stringify(decideHost(self, [other], undefined)), /finds no backups/);
});

test("decideHost: --bootstrap-expect 1, and a listed host is silent → no cluster is created", () => {
  const self = host("a", { bootstrapExpect: 1, silent: ["http://b:2380"] });
  assert.match(JSON.stringify(decideHost(self, [], undefined)), /does not respond.*http:\/\/b/);
});

test("decideHost: another host restores the cluster → the wait names the restore", () => {
  const waitOf = (backups: "none" | "restorable", more = {}) => {
    const opening = host("r", { hasData: true, isOpening: true, ...more });
    return JSON.stringify(decideHost(host("a", { backups }), [opening], undefined));
  };
  assert.match(waitOf("restorable"), /waiting for r to finish restoring/);
  assert.match(waitOf("none"), /to have a leader/);
  assert.match(waitOf("restorable", { cluster: CLUSTER }), /to have a leader/);
});

test("decideHost: another host has not opened its data directory → the wait names its disk", () => {
  const waitFor = (more = {}) =>
    JSON.stringify(decideHost(host("a"), [host("r", { hasData: true, ...more })], undefined));
  assert.match(waitFor(), /waiting for r to open its data directory; .* check its disk/);
  assert.match(waitFor({ cluster: CLUSTER }), /the cluster of r to have a leader/);
  const both = [host("r", { hasData: true }), host("s", { hasData: true, cluster: CLUSTER })];
  assert.match(JSON.stringify(decideHost(host("a"), both, undefined)), /to have a leader/);
});

test("decideHost: a WAL is left without its data → no host creates or restores a cluster", () => {
  const orphan = host("b", { bootstrapExpect: 1, orphanedWal: "/wal" });
  const waits = /a WAL is left without its data \(\/wal on b\)/;
  const empty = host("a", { bootstrapExpect: 1 });
  assert.match(JSON.stringify(decideHost(empty, [orphan], undefined)), waits);
  assert.match(JSON.stringify(decideHost(orphan, [empty], undefined)), waits);
  const restoring = { ...orphan, backups: "restorable" } as const;
  assert.match(JSON.stringify(decideHost(restoring, [], undefined)), waits);
  assert.equal(decideHost(orphan, [], undefined).kind, "bootstrap");
});

test("decideHost: only a leaderless member without an agent responds → it is not called lost", () => {
  const standby = host("a", { cluster: CLUSTER });
  const plain = host("p", { cluster: CLUSTER, hasData: true });
  const waitOf = (hosts: (typeof plain)[]): string =>
    JSON.stringify(decideHost(standby, [], undefined, [], [], hosts));
  assert.match(waitOf([]), /no member of cluster \S+ responds; start them/);
  assert.doesNotMatch(waitOf([]), /lost|agent\.json/);
  assert.match(waitOf([plain]), /no host that responds leads/);
});

// Seed 33 of the fleet simulator: two votes went to a host that waited for a third.
test("bootstrap: the lowest host that responds has voted for one that does not → no vote for it", () => {
  const empty = (name: string, more = {}) => host(name, { bootstrapExpect: 3, ...more });
  const kindBeside = (b) => decideHost(empty("c"), [b, empty("d")], undefined).kind;
  assert.equal(kindBeside(empty("b")), "bootstrap-vote");
  assert.equal(kindBeside(empty("b", { pledge: "a's ticket" })), "wait");
});

test("bootstrap: the lowest host has voted for this one, while it could not restore → this host votes for it", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => host(name, { bootstrapExpect: 3, ticket: name }));
  assert.equal(decideHost(b, [{ ...a, pledge: b.ticket }, c], undefined).kind, "bootstrap-vote");
});

test("decideHost: the voters have only their WALs, and a standby remembers the cluster → every host names the WALs", () => {
  const orphan = host("b", { bootstrapExpect: 1, orphanedWal: "/wal" });
  const standby = host("s", { cluster: CLUSTER });
  for (const decision of [
    decideHost(orphan, [standby], undefined),
    decideHost(standby, [orphan], undefined),
  ])
    assert.match(decision.reason, /a WAL is left without its data \(\/wal on b\).*its mount/);
});

test("decideHost: too few hosts for a bootstrap → the wait names those that do not respond", () => {
  const self = host("a", { bootstrapExpect: 3, silent: ["http://c:2380"] });
  const { reason } = decideHost(self, [host("b", { bootstrapExpect: 3 })], undefined);
  assert.match(reason, /found a, b; no response from http:\/\/c:2380$/);
});

test("decideHost: advice to stop or restart an agent → names its host, since other hosts show it too", () => {
  const self = host("a", { bootstrapExpect: 1 });
  const vote = { host: "b", name: "b", ticket: "t" };
  assert.match(decideHost(self, [], vote).reason, /stop the agent on a and/);
  const holders = [host("r", { cluster: CLUSTER, hasData: true })];
  assert.match(decideHost(self, [], undefined, [], holders).reason, /restart the agent on a if/);
});
