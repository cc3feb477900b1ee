/**
 * Three real processes in network namespaces. One member's peer packets are dropped while clients
 * can still reach it. It must neither accept a write nor answer a linearizable read.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { METHODS } from "../../support/harness/client.ts";
import type { ClusterMember } from "../../support/harness/cluster.ts";
import { kv } from "../../support/model/history.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { RUNS, SEED, type Scenario, runScenario } from "./scenario.ts";

const skip = namespacesMissing();
const times = `${RUNS} times under load (seed ${SEED})`;
/** Longer than an election, so that the other side has a leader by then. */
const ASK_MS = 2_500;

/** Checks the member's responses while it is isolated. */
async function askAlone({ traffic }: Scenario, member: ClusterMember, run: number): Promise<void> {
  const key = Buffer.from(`alone/${run}`);
  // Record the put, since it may still be applied after the partition heals.
  const put = { kind: "put", key: key.toString(), value: "x", lease: "0" } as const;
  traffic.side.recorder.call("alone", member.name, kv([put]));
  const options = { deadlineMs: ASK_MS };
  const [read, write, local] = await Promise.all([
    member.client.call(METHODS.range, { key: Buffer.from("w0/0") }, options),
    member.client.call(METHODS.put, { key, value: Buffer.from("x") }, options),
    member.client.call(METHODS.range, { key: Buffer.from("w0/0"), serializable: true }, options),
  ]);
  assert.ok(!read.ok, "a member without a majority answered a linearizable read");
  assert.ok(!write.ok, "a member without a majority acknowledged a write");
  assert.ok(local.ok, "a serializable read needs no majority");
}

function cutOff(name: string, choose: (scenario: Scenario) => Promise<ClusterMember>): void {
  test(`partition: ${name} cut off, ${times} → it refuses linearizable reads and writes, the others go on`, {
    skip,
  }, async (t) => {
    const network = new NamespaceNetwork();
    await runScenario(t, { network }, async (scenario, run) => {
      const member = await choose(scenario);
      network.cut(member.place.peerHost);
      try {
        const others = scenario.load.acknowledged(50);
        await askAlone(scenario, member, run);
        await others;
        assert.notEqual(await scenario.cluster.leader(), member, "it still leads");
      } finally {
        network.heal(member.place.peerHost);
      }
      await member.server.ready(30_000);
    });
  });
}

cutOff("the leader", ({ cluster }) => cluster.leader());
cutOff("a follower", async ({ cluster, random }) => random.pick(await cluster.followers()));
