import assert from "node:assert/strict";
import { test } from "node:test";
import { leaderOf, roleOf, type ScreenRow, Screen } from "./screen.ts";

function row(name: string, id: bigint, leader: bigint, more: Partial<ScreenRow> = {}): ScreenRow {
  const header = { memberId: id, revision: 10 };
  const status = { header, leader, raftTerm: 2, raftAppliedIndex: 20, isLearner: false };
  return { name, pid: 100, clientPort: 2379, state: "running", status, ...more };
}

function recorder(isTTY: boolean) {
  const written: string[] = [];
  return { isTTY, write: (text: string) => void written.push(text), written };
}

test("roleOf: derives the role from the process state and the latest status", () => {
  assert.equal(roleOf(row("m1", 1n, 1n)), "leader");
  assert.equal(roleOf(row("m1", 1n, 2n)), "follower");
  assert.equal(roleOf(row("m1", 1n, 0n)), "no leader");
  assert.equal(roleOf(row("m1", 1n, 1n, { status: undefined })), "no response");
  assert.equal(roleOf(row("m1", 1n, 1n, { state: "frozen" })), "frozen");
  assert.equal(roleOf(row("m1", 1n, 1n, { state: "down" })), "down");
});

test("Screen: a replica is shown as one, with its lag in seconds", () => {
  const status = { ...row("m2", 2n, 1n).status, isLearner: true };
  assert.equal(roleOf(row("m2", 2n, 1n, { status })), "learner");
  const output = recorder(true);
  const rows = [row("m1", 1n, 1n), row("m2", 2n, 1n, { status, lagSeconds: 12 })];
  new Screen(output, { NO_COLOR: "1" }).show(rows, "");
  assert.match(output.written.join(""), /applied +lag\n.*leader.* -\n.*replica.* 12s\n/);
});

test("leaderOf: if two members claim to lead, the higher term wins", () => {
  const old = row("m1", 1n, 1n);
  const status = { ...row("m2", 2n, 2n).status, raftTerm: 3 };
  assert.equal(leaderOf([old, row("m2", 2n, 2n, { status })])?.name, "m2");
  assert.equal(leaderOf([row("m1", 1n, 2n)]), undefined);
});

test("Screen: without a terminal, prints one plain line for each change", () => {
  const output = recorder(false);
  const screen = new Screen(output, {});
  screen.show([row("m1", 1n, 1n), row("m2", 2n, 1n)], "footer");
  screen.show([row("m1", 1n, 1n), row("m2", 2n, 1n)], "footer");
  screen.show([row("m1", 1n, 1n), row("m2", 2n, 0n)], "footer");
  assert.deepEqual(output.written, [
    "m1 leads: term 2, revision 10, applied 20\n",
    "m2 is without a leader\n",
  ]);
});

test("Screen: no line is wider than the terminal", () => {
  const output = { ...recorder(true), columns: 30 };
  new Screen(output, { TERM: "xterm", NO_COLOR: "1" }).show([row("m1", 1n, 1n)], "f".repeat(99));
  for (const line of output.written.join("").split("\n")) assert.ok(line.length <= 30, line);
});

test("Screen: on a terminal the table is redrawn in place, in colours unless NO_COLOR is set", () => {
  const coloured = recorder(true);
  new Screen(coloured, { TERM: "xterm" }).show([row("m1", 1n, 1n)], "footer");
  assert.match(coloured.written.join(""), /\x1b\[1m\x1b\[32m {2}m1 {6}127\.0\.0\.1:2379 .*leader/);
  const plain = recorder(true);
  const screen = new Screen(plain, { TERM: "xterm", NO_COLOR: "1" });
  screen.show([row("m1", 1n, 1n)], "footer");
  assert.ok(!plain.written.join("").includes("\x1b"));
  screen.say("news");
  assert.equal(plain.written.at(-2), "\x1b[5A\x1b[J", "the table goes");
  assert.equal(plain.written.at(-1), "news\n");
});
