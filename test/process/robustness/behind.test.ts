/**
 * A member that falls behind the retained log receives a snapshot. Also tests two simultaneous
 * faults, chosen by SEED, with a short log so that snapshots are sometimes needed.
 */
import { test } from "node:test";
import type { ClusterMember } from "../../support/harness/cluster.ts";
import { UNDER_TEST } from "../../support/harness/process.ts";
import { RUNS, SEED, type Scenario, runScenario } from "./scenario.ts";

const times = `${RUNS} times under load (seed ${SEED})`;
const isEtcd = UNDER_TEST === "etcd";
/** etcd 3.4 always keeps 5,000 entries behind a snapshot. Holdfast is set to keep only a few. */
const flags = isEtcd
  ? ["--snapshot-count=500"]
  : ["--snapshot-count=200", "--snapshot-catchup-entries=50", "--backend-batch-interval=100ms"];
const WRITES_AWAY = isEtcd ? 6_500 : 600;
const RECEIVED = isEtcd ? /received and saved database snapshot/ : /received a snapshot/;

async function sendStore({ cluster, load, random }: Scenario): Promise<void> {
  const member = random.pick(await cluster.followers());
  await member.kill();
  await load.acknowledged(WRITES_AWAY);
  await member.start();
  await load.acknowledged(50);
  await member.server.says(RECEIVED);
}

test(`lagging member: down for ${WRITES_AWAY} writes, ${times} → it gets a snapshot, and its watch continues`, async (t) => {
  // Use a new cluster each time, since the log is retained for 30 s after a snapshot is sent.
  for (let run = 0; run < RUNS; run += 1) await runScenario(t, { flags }, sendStore, 1);
});

type Fault = (scenario: Scenario, member: ClusterMember) => Promise<void>;

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const FAULTS: Readonly<Record<string, Fault>> = {
  async killed({ random }, member) {
    await member.kill();
    await pause(random.below(1_000));
    await member.start(60_000);
  },
  async stopped({ random }, member) {
    await member.stop();
    await pause(random.below(1_000));
    await member.start(60_000);
  },
  async frozen({ random }, member) {
    member.pause();
    await pause(random.below(2_500));
    member.resume();
  },
  async "killed and frozen"({ random }, member) {
    member.pause();
    await pause(random.below(1_500));
    await member.kill();
    await member.start(60_000);
  },
};

test(`double fault: random faults on two members at once, ${times} → nothing is lost`, async (t) => {
  await runScenario(t, { flags }, async (scenario, run) => {
    const { cluster, random, load } = scenario;
    const names = Object.keys(FAULTS);
    const first = random.pick(cluster.members);
    const second = random.pick(cluster.members.filter((member) => member !== first));
    const doomed = [first, second].map((member) => [random.pick(names), member] as const);
    t.diagnostic(
      `run ${run}: ${doomed.map(([name, { name: who }]) => `${who} ${name}`).join(", ")}`,
    );
    await Promise.all(doomed.map(async ([name, member]) => await FAULTS[name]?.(scenario, member)));
    await load.acknowledged(100);
  });
});
