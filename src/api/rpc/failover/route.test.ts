import assert from "node:assert/strict";
import { test } from "node:test";
import { type RouteFacts, routeOf } from "./route.ts";

const STALLED: RouteFacts = {
  state: "cut off",
  reach: "nobody",
  scope: "write",
  isBehind: false,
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
    "redirect redirect redirect redirect": ["quarantined", "halted", "stopping"],
  } as const;
  for (const [routes, states] of Object.entries(expected)) {
    for (const state of states) {
      for (const scope of ["read", "write"] as const) {
        assert.equal(byReach({ state, scope }), routes, state);
        assert.equal(
          byReach({ state, scope, mayMove: false }),
          routes.replaceAll("redirect", "serve"),
        );
      }
      assert.equal(byReach({ state, scope: "member", isBehind: true }), "serve serve serve serve");
    }
  }
});

test("routeOf: a serializable read → it is served here, unless it would be older than a forwarded one", () => {
  assert.equal(byReach({ scope: "store" }), "forward serve serve serve");
  assert.equal(byReach({ scope: "store", state: "corrupt" }), "forward wait serve serve");
  assert.equal(byReach({ scope: "store", isBehind: true }), "forward wait wait redirect");
  assert.equal(route({ scope: "store", isBehind: true, mayMove: false }), "wait");
  assert.equal(route({ scope: "store", isBehind: true, state: "serving" }), "wait");
  assert.equal(route({ scope: "read", isBehind: true, state: "serving" }), "serve");
});
