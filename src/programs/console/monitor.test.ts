import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Monitor } from "./monitor.ts";

test("Monitor: a member freezes → the cluster page says so before the poll ends", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  // The names are no URLs, so only the mock is asked.
  const endpoints = ["m1", "m2", "m3"];
  const members = endpoints.map((name, at) => {
    return { id: BigInt(at + 1), name, clientUrls: [name], peerUrls: [], isLearner: false };
  });
  const header = { clusterId: 1n, revision: 1, raftTerm: 1 };
  const thaw = Promise.withResolvers<void>();
  const frozen = new Set<string>();
  const status = async (url: string) => {
    if (frozen.has(url)) await thaw.promise;
    const memberId = BigInt(endpoints.indexOf(url) + 1);
    return { header: { ...header, memberId }, leader: 1n, version: "3.7.0", errors: [] };
  };
  const client = {
    endpoints,
    cluster: { memberList: async () => ({ header, members }) },
    maintenance: { alarms: async () => ({ alarms: [] }) },
    at: (url: string) => ({ status: () => status(url) }),
    credentialHeaders: () => ({}),
  };
  const monitor = new Monitor(client, { applyTo: () => {}, learn: () => {} }, undefined);
  t.after(() => monitor.close());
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
