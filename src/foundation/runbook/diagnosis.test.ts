import assert from "node:assert/strict";
import { test } from "node:test";
import { findingText, parseFindings } from "./finding.ts";
import type { IncarnationSide } from "./member-states.ts";
import { diagnose } from "./states.ts";

test("diagnosis: a cluster bootstrapped twice → both groups of members get the same text and commands", () => {
  const old = { incarnation: "00000000000000bb", members: ["m1"], keys: 5, revision: 6 };
  const young = { incarnation: "00000000000000aa", members: ["m3", "m2"], keys: 0, revision: 1 };
  const [here, there] = [
    diagnose("incarnation-conflict", { name: "", ours: old, theirs: young }),
    diagnose("incarnation-conflict", { name: "", ours: young, theirs: old }),
  ];
  assert.deepEqual(here, there);
  assert.match(here.problem, /aa \(m2, m3: 0 keys, revision 1\) and \w+ \(m1: 5 keys, revision 6/);
  assert.match(here.action, /data of m1, restart m2, m3 with --join-incarnation=0+bb/);
  assert.match(here.action, /data of m2, m3, restart m1 with --join-incarnation=0+aa/);
});

test("parseFindings: keeps problem reports of an unknown kind, and drops malformed ones", () => {
  const known = diagnose("unreachable", { name: "m2", id: "8e9e05c52164694d" });
  const newer = { ...known, state: "from-a-newer-release" };
  const rows = [{ ...known, extra: 1 }, newer, null, { ...known, risk: 3 }, { state: "empty" }];
  assert.deepEqual(parseFindings(rows), [known, newer]);
  assert.deepEqual(parseFindings("none"), []);
  assert.match(
    findingText(known),
    /^m2: it does not respond\. Risk: .+\. Next: .*replace 8e9e05c52164694d`$/,
  );
});

test("diagnosis: a cluster bootstrapped twice → the advice is to keep the members that have data", () => {
  const action = (ours: IncarnationSide, theirs: IncarnationSide): string => {
    const here = diagnose("incarnation-conflict", { name: "", ours, theirs });
    assert.deepEqual(
      here,
      diagnose("incarnation-conflict", { name: "", ours: theirs, theirs: ours }),
    );
    return here.action;
  };
  const old = { incarnation: "bb", members: ["m1"], keys: 5, revision: 6 };
  const young = { incarnation: "aa", members: ["m2"], keys: 1, revision: 2 };
  assert.match(action(old, young), /^to keep the data of m1, .*; to keep the data of m2, /);
  assert.doesNotMatch(action(old, { ...young, keys: 0, isEmpty: true }), /data of m2|=aa/);
  const restored = { ...old, incarnation: undefined };
  assert.match(action(restored, { ...young, keys: 9 }), /^to keep the data of m1, stop m2, move/);
});

test("diagnose: the audit log cannot be written → the advice fits the cause", () => {
  const actionFor = (cause: string) => diagnose("audit-log-failing", { name: "m", cause }).action;
  assert.match(actionFor("ENOENT: no such file or directory, open '/l/audit.log'"), /^create the/);
  assert.match(actionFor("ENOSPC: no space left on device, write"), /^free space/);
});
