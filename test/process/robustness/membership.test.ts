/** Adds and removes real member processes under load. No retried write may fail. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterMember } from "../../support/harness/cluster.ts";
import { RUNS, SEED, type Scenario, runScenario } from "./scenario.ts";

const times = `${RUNS} times under load (seed ${SEED})`;

async function grow(scenario: Scenario, isLearner: boolean): Promise<void> {
  const { cluster, load } = scenario;
  let member: ClusterMember;
  if (isLearner) {
    // A learner rejects client requests, so clients use it only after its promotion.
    member = await cluster.register(true);
    scenario.hide(member);
    await member.startLearner();
    await cluster.promote(member);
    scenario.reveal(member);
  } else member = await cluster.add();
  scenario.watch(member);
  await load.acknowledged(30);
}

async function shrink(scenario: Scenario, member: ClusterMember): Promise<void> {
  const { cluster, load } = scenario;
  const id = await member.id();
  scenario.hide(member);
  await cluster.remove(member, id);
  await member.server.exited;
  scenario.unwatch(member);
  await load.acknowledged(30);
}

test(`replace: a member's disk is lost, a learner takes its place, ${times} → nothing is lost (CL-08)`, async (t) => {
  await runScenario(t, {}, async (scenario) => {
    const { cluster, load, random } = scenario;
    const lost = random.pick(cluster.members);
    const id = await lost.id();
    await lost.kill();
    lost.wipe();
    await load.acknowledged(50);
    scenario.unwatch(lost);
    await cluster.remove(lost, id);
    await grow(scenario, true);
    assert.equal(cluster.members.length, 3);
  });
});

async function growAndShrink(scenario: Scenario): Promise<void> {
  const { cluster } = scenario;
  await grow(scenario, false);
  await grow(scenario, false);
  await grow(scenario, true);
  await grow(scenario, true);
  assert.equal(cluster.members.length, 5);
  await shrink(scenario, await cluster.leader());
  while (cluster.members.length > 1) await shrink(scenario, cluster.member(0));
}

test(`membership: 1 -> 3 -> 5 -> 3 -> 1 members, ${times} → no retried write fails (CL-01 CL-05 CL-08)`, async (t) => {
  // Use a new cluster for each run, since each new member's watch records the whole history.
  for (let run = 0; run < RUNS; run += 1) await runScenario(t, { members: 1 }, growAndShrink, 1);
});
