import assert from "node:assert/strict";
import { test } from "node:test";
import { next, view } from "../../../../test/support/fixtures/fleet-view.ts";
import { statusOf, reasonNotToStop } from "../status.ts";
import { planCommand } from "./commands.ts";
import { missingLinks } from "./links.ts";
import { plan } from "./plan.ts";

test("links: a host that reaches only the leader → named with the members that it lacks", () => {
  const { hosts, members } = view("a b c d::standby,cut");
  assert.equal(missingLinks(hosts[3], members), "d has no connection to b, c");
  assert.equal(missingLinks(hosts[1], members), undefined);
});

test("links: a standby or learner that reaches only the leader → reported, and gets no vote", () => {
  assert.equal(next("a b c d::standby,cut"), "[no-link]");
  assert.equal(next("a b c::dead d::standby,cut"), "[no-link]");
  assert.equal(next("a b c::dead d::standby,cut e::standby"), "add e as a learner");
  assert.equal(next("a b d::learner,cut"), "[no-link]");
  assert.equal(next("a b d::learner,cut e::standby"), "remove learner d");
  assert.equal(next("a b c d::standby,cut", { drained: ["c"] }), "[no-link]");
});

test("links: the other voters cannot reach each other → the leader neither leaves nor is safe to stop", () => {
  assert.equal(next("a b::cut c::cut", { size: 2, drained: ["a"] }), "[no-link]");
  const pending = [{ host: "a", name: "a", boot: "boot-a" }];
  assert.equal(next("a b c::cut", { restart: { state: "running", pending } }), "[no-link]");
  const fleet = view("a b c::cut");
  const status = statusOf(fleet, plan(fleet, 0), fleet.hosts, () => 0);
  assert.equal(reasonNotToStop(status, "a"), "b, c cannot all reach each other");
  assert.equal(reasonNotToStop(status, "b"), undefined);
});

test("links: replicas that cannot reach each other → the switchover is refused", () => {
  const sites = "a:e b:e c:e d:w:learner e:w:learner f:w:learner,cut";
  const command = { kind: "voter-zones" as const, zones: ["w"] };
  assert.throws(
    () => planCommand(command, view(sites, { voterZones: ["e"] })),
    /f has no connection to d, e/,
  );
});
