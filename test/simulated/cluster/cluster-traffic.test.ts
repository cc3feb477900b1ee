/** Each traffic profile on a fault-free cluster produces its intended load and no violations. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { type Profile, PROFILES, profileNamed } from "../../support/model/profiles.ts";
import { ClusterTraffic } from "./cluster-traffic.ts";
import { SimulatedCluster } from "./harness.ts";

const RUN_MS = 4_000;

async function run(profile: Profile): Promise<ClusterTraffic> {
  const cluster = await SimulatedCluster.start({ seed: 91, size: 3 });
  const traffic = new ClusterTraffic(cluster, { profile, prng: new Prng(1), slowness: 0.1 });
  traffic.start();
  await cluster.run(RUN_MS);
  await traffic.stop();
  await traffic.finish();
  assert.deepEqual(traffic.problems(), []);
  await cluster.close();
  return traffic;
}

function kindsOf({ traffic }: ClusterTraffic): Set<string> {
  const { calls } = traffic.side.recorder;
  const answered = calls.filter(({ outcome }) => outcome.kind === "ok");
  return new Set(
    answered.flatMap(({ request }) =>
      request.kind === "kv" ? request.success.map(({ kind }) => kind) : [request.kind],
    ),
  );
}

for (const { name } of PROFILES) {
  test(`ClusterTraffic: profile ${name} on three members → many responses and watch events, no violations`, async () => {
    const done = await run(profileNamed(name));
    assert.ok(done.answered > 200, `${done.answered} answers`);
    const { watches } = done.traffic.side.recorder;
    const events = watches.flatMap(({ responses }) => responses).flatMap((one) => one.events);
    assert.ok(events.length > 100, `${events.length} events`);
    const kinds = kindsOf(done);
    assert.ok(kinds.has("put") && kinds.has("range"), [...kinds].join(" "));
    assert.equal(kinds.has("grant"), profileNamed(name).leaseClients > 0);
  });
}

test("ClusterTraffic: a tampered history → the checkers report a linearizability violation", async () => {
  const cluster = await SimulatedCluster.start({ seed: 92, size: 1 });
  const profile = { ...profileNamed("put"), compactEveryMs: 0 };
  const traffic = new ClusterTraffic(cluster, { profile, prng: new Prng(1) });
  traffic.start();
  await cluster.run(RUN_MS);
  await traffic.stop();
  await traffic.finish();
  assert.deepEqual(traffic.problems(), []);
  const { chronicle } = cluster.invariants;
  const last = Math.max(...chronicle.keys());
  chronicle.set(last - 1, chronicle.get(last) ?? []);
  assert.equal(traffic.problems()[0]?.check, "linearizable");
  await cluster.close();
});
