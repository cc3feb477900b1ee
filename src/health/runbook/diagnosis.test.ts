import assert from "node:assert/strict";
import { test } from "node:test";
import { findingText, parseFindings } from "./finding.ts";
import type { Place } from "./place.ts";
import { diagnose } from "./states.ts";

test("diagnosis: a cluster bootstrapped twice → both groups of members get the same text and commands", () => {
  const old = { incarnation: "00000000000000bb", members: ["m1"], keys: 5, revision: 6 };
  const young = { incarnation: "00000000000000aa", members: ["m3", "m2"], keys: 0, revision: 1 };
  const [here, there] = [
    diagnose("incarnation-conflict", { name: "", ours: old, theirs: young }),
    diagnose("incarnation-conflict", { name: "", ours: young, theirs: old }),
  ];
  assert.equal(findingText(here), findingText(there));
  assert.match(here.problem, /aa \(m2, m3: 0 keys, revision 1\) and \w+ \(m1: 5 keys, revision 6/);
  assert.match(here.action, /^run `holdfast disaster` .* side to keep/);
});

test("parseFindings: keeps problem reports of an unknown kind, and drops malformed ones", () => {
  const known = diagnose("unreachable", {
    name: "m2",
    id: "8e9e05c52164694d",
    isSeenByMembers: true,
  });
  const newer = { ...known, state: "from-a-newer-release" };
  const rows = [{ ...known, extra: 1 }, newer, null, { ...known, risk: 3 }, { state: "empty" }];
  assert.deepEqual(parseFindings(rows), [known, newer]);
  assert.deepEqual(parseFindings("none"), []);
  assert.match(
    findingText(known),
    /^m2: it does not respond\. Risk: .+\. Next: .*replace 8e9e05c52164694d`$/,
  );
});

test("diagnose: the audit log cannot be written → the advice fits the cause", () => {
  const actionFor = (isPathUnusable: boolean) =>
    diagnose("audit-log-failing", { name: "m", cause: "/ENOENT/audit.log", isPathUnusable }).action;
  assert.match(actionFor(true), /^create the/);
  assert.match(actionFor(false), /^free space/);
});

test("diagnose: the voters return after a recovery from a replica → both sides name the recovered one", () => {
  const west = { incarnation: "aa", parent: "bb", members: ["w"], keys: 9, revision: 1e9 };
  const east = { incarnation: "bb", members: ["e"], keys: 9, revision: 6 };
  const ours = west;
  const here = findingText(diagnose("incarnation-conflict", { name: "", ours, theirs: east }));
  const there = diagnose("incarnation-conflict", { name: "", ours: east, theirs: ours });
  assert.equal(findingText(there), here);
  assert.match(here, /the first was recovered or restored from the second/);
});

test("diagnose: a member is lost → the remedy is one that works where the cluster runs", () => {
  const adviceAt = (runner: Place["runner"], isFleet: boolean): string => {
    const facts = { name: "m2", id: "b", isSeenByMembers: true, place: { runner, isFleet } };
    return diagnose("unreachable", facts).action;
  };
  assert.match(adviceAt("systemd", false), /systemctl status holdfast.*member replace b`$/);
  assert.match(adviceAt("systemd", true), /start another host, which the fleet/);
  assert.match(adviceAt("pod", true), /kubectl describe pod m2.*delete pvc data-m2/);
  assert.match(adviceAt("kubeadm", false), /crictl.*member remove b.*kubeadm join/);
  for (const advice of [adviceAt("kubeadm", false), adviceAt("pod", true)]) {
    assert.doesNotMatch(advice, /member replace/);
  }
});

test("diagnose: an output path is read-only → the advice covers systemd's sandbox", () => {
  const states = ["backup-failing", "witness-failing", "log-output-failing", "audit-log-failing"];
  for (const state of [...states, "standby-unfit"]) {
    const adviceFor = (cause: string) =>
      diagnose(state, { name: "m1", cause, isPathUnusable: true }).action;
    assert.match(adviceFor("EROFS: read-only file system"), /ReadWritePaths=.*restart/, state);
    assert.doesNotMatch(adviceFor("EROFS: read-only file system"), /by (itself|themselves)/, state);
    assert.doesNotMatch(adviceFor("EACCES: permission denied"), /restart/, state);
  }
});

test("diagnose: gives the facts as parameters, without the name and the place", () => {
  const place = { runner: "process", isFleet: true } as const;
  const finding = diagnose("faulty-hardware", { name: "m2", place, id: "b", repairs: 3 });
  assert.deepEqual(finding.parameters, { id: "b", repairs: 3 });
  assert.deepEqual(finding.commands, ["holdfast ctl fleet drain m2"]);
});

test("diagnose: a pod is lost → no kubectl command can act on another namespace or pod", () => {
  const commandsFor = (name: string, namespace?: string) => {
    const place = { runner: "pod", isFleet: true, namespace } as const;
    const { action } = diagnose("faulty-hardware", { name, id: "b", repairs: 3, place });
    return action.match(/kubectl[^`]*/g);
  };
  assert.deepEqual(commandsFor("db-1", "staging"), [
    "kubectl delete pvc data-db-1 --wait=false --namespace=staging",
    "kubectl delete pod db-1 --namespace=staging",
  ]);
  assert.equal(commandsFor("--all")?.[1], "kubectl delete pod POD --namespace=NAMESPACE");
});

test("diagnosis: an old host beside its restored fleet → one command, which a pod can run too", () => {
  const ours = { incarnation: "aa", members: ["m1"], keys: 5, revision: 6, writes: 0 };
  const theirs = { ...ours, incarnation: "bb", members: ["m2"], parent: "aa", writes: 3 };
  const place = { runner: "pod", isFleet: true } as Place;
  const { action } = diagnose("incarnation-conflict", { name: "", place, ours, theirs });
  assert.match(action, /^run `holdfast disaster` .* of the side to keep/);
});

test("diagnosis: backups with other writes → a copy is first told to leave the location", () => {
  const facts = { name: "m1", own: "a-1", others: ["b-*"], reason: "missing-writes" } as const;
  assert.match(diagnose("backup-diverged", facts).action, /^if this cluster is a copy, give it a/);
});

test("diagnosis: a fork → no example keeps the side that serves if it has fewer writes", () => {
  const at = { name: "m3", dataDirectory: "/d3" };
  const actionWith = (writes) =>
    diagnose("history-fork", {
      name: "",
      ours: { hosts: ["m3"], revision: 9, writes, serves: true, at },
      theirs: { hosts: ["m1", "m2"], revision: 9, writes: 3, serves: false },
    }).action;
  assert.match(actionWith(3), /such as `holdfast disaster \/d3` on m3$/);
  assert.match(actionWith(1), /of the side to keep$/);
});

test("diagnosis: a first install waits for a member → the finding has about 300 characters", () => {
  const text = findingText(diagnose("bootstrap-pending", { name: "m1", missing: ["m3"] }));
  assert.ok(text.length <= 320, text);
  assert.match(text, /until m3 responds.*start every member.*mount its volume/s);
});

test("diagnosis: one member is restored beside its cluster → says who serves, and the losses or unknown", () => {
  const restored = { incarnation: undefined, members: ["m3"], keys: 33, revision: 1_000_000_035 };
  const running = { incarnation: "aa", members: ["m1", "m2"], keys: 32, revision: 220 };
  const findingWith = (ofRestored?: number, ofRunning?: number) =>
    diagnose("incarnation-conflict", {
      name: "",
      ours: { ...restored, serves: false, writes: ofRestored },
      theirs: { ...running, serves: true, writes: ofRunning },
    });
  assert.match(findingWith().problem, /; clients are served only by m1, m2$/);
  assert.match(findingWith().risk, /^keeping m3 loses an unknown .* m1, m2 loses an unknown /);
  assert.equal(
    findingWith(0, 185).risk,
    "keeping m3 loses 185 writes, and keeping m1, m2 loses no writes",
  );
});
