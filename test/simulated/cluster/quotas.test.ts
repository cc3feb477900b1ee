/** Prefix quotas in simulated clusters. test/process/e2e/quota.test.ts runs them beside etcd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ANONYMOUS } from "#auth";
import { EMPTY_QUOTA } from "#wire";
import { putOp, txnOf } from "../../support/fixtures/apply.ts";
import { prove } from "../../support/fixtures/proof.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { miscountOn } from "../sim/quotas.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { observe } from "./observer.ts";

const QUOTA = { ...EMPTY_QUOTA, prefix: "a/", keysMax: 10 };

const isCounted = ({ running }: ClusterNode) => running.quotas.list()[0]?.isCounting === false;

test("prefix quota: the leader dies during the initial count → the next one finishes it, and a snapshot carries it", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const settings = { snapshotCount: 2, snapshotCatchUpEntries: 0 };
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3, settings });
  t.after(() => cluster.close());
  const first = await cluster.untilLeader();
  const success = Array.from({ length: 2_200 }, (_, at) => putOp(`a/${at}`, "v"));
  await cluster.settled(cluster.propose(first, txnOf({ success })));
  await cluster.settled(first.running.quotas.set(QUOTA, ANONYMOUS));
  assert.ok(!isCounted(first));
  first.crash();
  await cluster.until(() => cluster.live.every(isCounted), "the count");
  await cluster.run(6_000);
  await cluster.heal();
  await cluster.untilApplied();
  assert.ok(cluster.snapshotsDelivered > 0);
  for (const node of cluster.nodes) {
    assert.deepEqual([isCounted(node), miscountOn(node)], [true, undefined]);
    assert.equal(
      (await cluster.refusal(cluster.putOn(node, "a/new", ""))).id,
      "PrefixQuotaExceeded",
    );
  }
});

test("quotas: a member that lacks them → prevents the first, cannot join, and later joins from a snapshot", async (t) => {
  const cluster = await SimulatedCluster.start({ seed: 2, size: 3 });
  t.after(() => cluster.close());
  const leader = await cluster.untilLeader();
  const { quotas, core } = leader.running;
  const initial = cluster.nodes.map(({ id }) => id);
  let isOld = (id: bigint): boolean => id === cluster.followers()[0]?.id;
  const releaseOf = core.network.releaseOf.bind(core.network);
  t.mock.method(core.network, "releaseOf", (id: bigint) =>
    isOld(id) ? { version: "0.2.0", features: ["auth", "v2"] } : releaseOf(id),
  );
  await assert.rejects(quotas.set(QUOTA, ANONYMOUS), /member m\d .* runs Holdfast 0\.2\.0, which/);

  isOld = (id) => !initial.includes(id);
  await cluster.settled(quotas.set(QUOTA, ANONYMOUS));
  const joiner = await cluster.join("m4", { isLearner: true });
  await cluster.run(3_000);
  assert.equal(joiner.running.status().raftAppliedIndex, 0);
  const states = () => leader.running.findings(true).map(({ state }) => state);
  assert.deepEqual(states(), ["member-lacks-quotas"]);
  await prove(observe(cluster), "member-lacks-quotas", {
    remedy: () => cluster.settled(quotas.delete(QUOTA, ANONYMOUS)),
  });
  await cluster.untilApplied();
  assert.deepEqual(states(), []);
  assert.equal(cluster.snapshotsDelivered, 1);
});
