import assert from "node:assert/strict";
import { test } from "node:test";
import { type RouteFacts, routeOf } from "./route.ts";

const STALLED: RouteFacts = {
  state: "cut off",
  isClosing: false,
  isClusterCorrupt: false,
  reach: "nobody",
  hasSpace: true,
  scope: "write",
  isForwarded: false,
  isPinned: false,
  ahead: "nobody",
  hasDeadline: true,
  usedShare: 0,
  isOverdue: false,
  retries: "often",
  mayMove: true,
};
const route = (facts: Partial<RouteFacts>) => routeOf({ ...STALLED, ...facts });
const byReach = (facts: Partial<RouteFacts>) =>
  (["peer", "searching", "quorum", "nobody"] as const)
    .map((reach) => route({ ...facts, reach }))
    .join(" ");

test("routeOf: a call that needs a quorum → its route in each state, by whom the member reaches", () => {
  const expected = {
    "serve serve serve serve": ["serving"],
    "forward serve serve serve": ["slow"],
    "forward wait serve redirect": ["cut off", "reads unconfirmed", "not applying"],
    "forward wait redirect redirect": ["corrupt", "inconsistent", "catching up"],
    "redirect redirect redirect redirect": ["quarantined", "halted"],
    "refuse refuse refuse refuse": ["stopping"],
  } as const;
  for (const [routes, states] of Object.entries(expected)) {
    for (const state of states) {
      for (const scope of ["read", "write"] as const) {
        assert.equal(byReach({ state, scope }), routes, state);
        const staying = routes.replace(/redirect|refuse/g, "serve");
        assert.equal(byReach({ state, scope, isPinned: true }), staying);
        assert.equal(byReach({ state, scope, mayMove: false, retries: "perhaps" }), staying);
      }
      for (const facts of [
        { scope: "member", ahead: "its client" },
        { isClusterCorrupt: true },
        { hasSpace: false },
      ] as const) {
        assert.equal(byReach({ state, ...facts }), "serve serve serve serve");
      }
    }
  }
});

test("routeOf: a library that retries at most once, in a stall → is refused only when its time is nearly up", () => {
  const byShare = (facts: Partial<RouteFacts>) =>
    [0, 0.89, 0.9].map((usedShare) => route({ ...facts, usedShare })).join(" ");
  assert.equal(byShare({ retries: "once after a reset" }), "hold hold reset");
  assert.equal(byShare({ retries: "perhaps" }), "hold hold hold");
  assert.equal(route({ retries: "perhaps", isOverdue: true }), "time out");
  assert.equal(route({ retries: "once after a reset", state: "quarantined" }), "redirect");
});

test("routeOf: waiting gains nothing → a client that retries often is refused at once", () => {
  for (const facts of [
    { isForwarded: true },
    { isClosing: true },
    { state: "halted", hasDeadline: false },
  ] as const) {
    assert.equal(route(facts), "refuse");
    assert.notEqual(route({ ...facts, retries: "perhaps" }), "refuse");
  }
  assert.equal(route({ hasDeadline: false }), "redirect");
});

test("routeOf: a serializable read → it is served here, unless its client has seen a newer revision", () => {
  const scope = "store";
  assert.equal(byReach({ scope }), "forward serve serve serve");
  assert.equal(byReach({ scope, state: "corrupt" }), "forward wait serve serve");
  assert.equal(byReach({ scope, ahead: "its host" }), "forward wait serve serve");
  assert.equal(byReach({ scope, ahead: "its client" }), "forward wait wait redirect");
  assert.equal(route({ scope, ahead: "its client", mayMove: false }), "wait");
  assert.equal(route({ scope, ahead: "its client", hasSpace: false }), "overloaded");
  assert.equal(route({ scope, ahead: "its host", state: "serving" }), "wait");
  assert.equal(route({ scope: "read", ahead: "its client", state: "serving" }), "serve");
});
