import assert from "node:assert/strict";
import { test } from "node:test";
import { type Change, changed, type Need, NO_RIGHTS, permits } from "./permissions.ts";
import { type Access, EXCEPTIONS, rightsProblems } from "./rights-checks.ts";

const K = { key: "k", end: "" };
const TOKEN = { kind: "token", user: "ann", password: "1", disables: 0 } as const;
const SET_UP: Change[] = [
  { kind: "addUser", user: "ann", password: "1" },
  { kind: "grantRole", user: "ann", role: "app" },
  { kind: "grant", role: "app", keys: K, mode: "readwrite" },
  { kind: "enable" },
];
const GRANTED = SET_UP.reduce(changed, NO_RIGHTS);
const REVOKE: Change = { kind: "revoke", role: "app", keys: K };

/** The checks that fail for a read of ann's, which begins after `change`. */
function failed(change: Change, given: Partial<Access>, exceptions = Object.values(EXCEPTIONS)) {
  const periods = [
    { rights: GRANTED, revision: 1 },
    { rights: changed(GRANTED, change), revision: 5 },
  ];
  const access: Access = {
    ...{ text: "", kind: "current", outcome: "served", revision: 0, from: 1, to: 1 },
    ...{ credential: TOKEN, needs: [{ ...K, mode: "read" }] },
    ...{ applied: 0, started: 0, isReplica: false, isRevocationKnown: false },
    ...given,
  };
  const history = { periods, accesses: [access], acknowledged: [] };
  return rightsProblems(history, exceptions).map(({ check }) => check);
}

test("permits: ranges → several grants can cover one, and a grant replaces its predecessor", () => {
  const changes: Change[] = [
    { kind: "grant", role: "app", keys: { key: "a", end: "k" }, mode: "readwrite" },
    { kind: "grant", role: "app", keys: K, mode: "read" },
  ];
  const rights = changes.reduce(changed, GRANTED);
  const needs: Need[] = [
    { key: "b", end: "k\0", mode: "read" },
    { key: "k", end: "b", mode: "read" },
    "user",
    { key: "b", end: "k\0", mode: "write" },
    { key: "b", end: "\0", mode: "read" },
    "root",
  ];
  const verdicts = needs.map((need) => permits(rights, TOKEN, [need]));
  assert.deepEqual(verdicts, [true, true, true, false, false, false]);
});

const REVOKED = { kind: "certificate", user: "ann", isRevoked: true } as const;
const PASSWORD: Change = { kind: "setPassword", user: "ann", password: "2" };
/** For each rule: a change, an access that only this rule allows, and what ends the exception. */
const CASES: Record<keyof typeof EXCEPTIONS, [Change, Partial<Access>, Partial<Access>]> = {
  "a restarted replica": [
    REVOKE,
    { kind: "local", started: 1, isReplica: true },
    { isReplica: false },
  ],
  "local data, local rights": [REVOKE, { kind: "local", revision: 5 }, { revision: 6 }],
  "leases that change no key": [REVOKE, { kind: "lease" }, { applied: 1 }],
  "an open watch outlives its token": [PASSWORD, { kind: "event", applied: 1 }, { kind: "local" }],
  "a revocation that a host lacks": [
    PASSWORD,
    { credential: REVOKED },
    { isRevocationKnown: true },
  ],
};

for (const [name, [change, access, beyond]] of Object.entries(CASES)) {
  test(`rights checks: ${name} → allowed by that rule alone, and within its limit`, () => {
    const others = Object.entries(EXCEPTIONS).flatMap(([one, rule]) => (one === name ? [] : rule));
    assert.deepEqual(failed(change, access), []);
    assert.deepEqual(failed(change, access, others), ["nothing without permission"]);
    assert.deepEqual(failed(change, { ...access, ...beyond }), ["nothing without permission"]);
  });
}

test("rights checks: a wrong denial, or a change without effect → reported", () => {
  assert.deepEqual(failed(REVOKE, { outcome: "denied" }), []);
  const denial = failed({ kind: "enable" }, { outcome: "denied" });
  assert.deepEqual(denial, ["no denial with permission"]);
  const periods = [{ rights: GRANTED, revision: 1 }];
  const acknowledged = [{ change: REVOKE, from: 0, to: 0 }];
  const [problem] = rightsProblems({ periods, accesses: [], acknowledged });
  assert.equal(problem?.check, "a change of rights takes effect");
});
