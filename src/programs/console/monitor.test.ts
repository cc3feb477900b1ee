import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Monitor } from "./monitor.ts";

/** A monitor of three members, which the test can freeze or deprive of their quorum. */
function setUp(t: TestContext) {
  // The names are no URLs, so only the mock is asked.
  const endpoints = ["m1", "m2", "m3"];
  const members = endpoints.map((name, at) => {
    return { id: BigInt(at + 1), name, clientUrls: [name], peerUrls: [], isLearner: false };
  });
  const header = { clusterId: 1n, revision: 1, raftTerm: 1 };
  const thaw = Promise.withResolvers<void>();
  const frozen = new Set<string>();
  const state = { hasQuorum: true };
  const status = async (url: string) => {
    if (frozen.has(url)) await thaw.promise;
    const memberId = BigInt(endpoints.indexOf(url) + 1);
    return { header: { ...header, memberId }, leader: 1n, version: "3.7.0", errors: [] };
  };
  const memberList = async ({ requireLeader = false }) => {
    if (requireLeader && !state.hasQuorum) throw new Error("no leader");
    return { header, members };
  };
  const client = {
    endpoints,
    cluster: { memberList },
    maintenance: { alarms: async () => ({ alarms: [] }) },
    at: (url: string) => ({ status: () => status(url) }),
    credentialHeaders: () => ({}),
  };
  const monitor = new Monitor(client, { applyTo: () => {}, learn: () => {} }, undefined);
  t.after(() => monitor.close());
  return { monitor, frozen, thaw, state };
}

test("Monitor: a member freezes → the cluster page says so before the poll ends", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { monitor, frozen, thaw } = setUp(t);
  const { summary } = await monitor.cluster();

  frozen.add("m2");
  const polled = monitor.refresh(0);
  const shown = monitor.cluster();
  await setImmediate();
  t.mock.timers.tick(2_000);
  assert.match((await shown).summary, /^Waiting for a response from m2\. /);
  await monitor.refreshBriefly();
  thaw.resolve();
  await polled;
  assert.equal((await monitor.cluster()).summary, summary);
});

test("Monitor: outages begin and end while no page is open → a page gets the start of the last", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "Date"] });
  const { monitor, state } = setUp(t);
  for (const hasQuorum of [false, true, false, false]) {
    state.hasQuorum = hasQuorum;
    t.mock.timers.tick(5_000);
    await setImmediate();
  }
  assert.equal((await monitor.checkContact())?.sinceMs, 15_000);
  state.hasQuorum = true;
  assert.equal(await monitor.checkContact(), undefined);
});

test("Monitor: a fleet's hosts stop responding with its status → unavailable, not without agents", async (t) => {
  const { monitor } = setUp(t);
  assert.equal(await monitor.currentFleet(), undefined);
  const plan = { state: "steady", text: "" };
  monitor.fleet = { size: 3, healthyVoters: 3, standbys: 0, plan, hosts: [], events: [] };
  await monitor.refresh(0);
  await assert.rejects(monitor.currentFleet(), { kind: "unavailable" });
});
