import assert from "node:assert/strict";
import { test } from "node:test";
import { Reachability } from "./reachability.ts";

test("Reachability: a standby does not list a member → a broken link only if that member has an agent", () => {
  const standby = { name: "s", role: "standby", report: { agent: { reaches: [] } } };
  const brokenWith = (agent: object | undefined) => {
    const report = { member: { status: {}, links: [] }, agent };
    return new Reachability([standby, { name: "a", id: "1", role: "leader", report }]).brokenLinks;
  };
  assert.deepEqual([brokenWith({ reaches: [] }), brokenWith(undefined)], [[["a", "s"]], []]);
});
