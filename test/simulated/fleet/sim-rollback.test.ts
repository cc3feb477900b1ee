/** The findings after the rollback of a majority, each cleared by the command that it prints. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "#io";
import { prove } from "../../support/fixtures/proof.ts";
import { observe } from "../cluster/observer.ts";
import type { SimulatedHost } from "./sim-host.ts";
import { Operator } from "./sim-operator.ts";
import { startThreeHosts } from "./sim-three-hosts.ts";

/** Two hosts run on old disks, and the third is down. If `isLost`, only it has the key "old". */
async function rolledBack(isLost = true) {
  const world = startThreeHosts(2);
  const { cluster, hosts } = world;
  const restart = async (some: readonly SimulatedHost[], ms = 4_000): Promise<void> => {
    for (const host of some) host.crash();
    for (const host of some) host.start();
    await cluster.run(ms);
  };
  const [intact, ...others] = hosts;
  await cluster.run(20_000);
  await cluster.put("common", "1");
  cluster.invariants.mayFork = true;
  if (!isLost) await cluster.put("old", "1").then(() => cluster.run(1_500));
  const images = others.map(({ node }) => node.image());
  if (isLost) for (let count = 0; count < 5; count += 1) await cluster.put("old", "1");
  else await restart(hosts, 10_000);
  await cluster.run(1_500);
  intact.crash();
  for (const [at, host] of others.entries()) host.rollBack(images[at]);
  await restart(others);
  await cluster.untilLeader();
  return { cluster, intact, others, restart, operator: new Operator(world) };
}

const CAUSES = {
  async diverged({ cluster, intact }) {
    await cluster.put("new", "1");
    intact.start();
  },
  // The intact host has no write that the others lack, and they lose their disks before they can
  // replace it.
  async "diverged-no-quorum"({ cluster, intact, others }) {
    await cluster.put("new", "1");
    intact.start();
    await cluster.until(() => intact.node.member?.rollbackEvidence !== undefined, "the conflict");
    for (const host of others) host.crash();
    for (const host of others) host.wipe();
  },
  async "rolled-back-forked"({ intact, others, restart }) {
    for (let round = 0; round < 4; round += 1) await restart(others);
    intact.start();
  },
} satisfies Record<string, (scene: Awaited<ReturnType<typeof rolledBack>>) => Promise<void>>;

for (const code of Object.keys(CAUSES) as (keyof typeof CAUSES)[]) {
  test(`rollback of a majority: ${code} → \`holdfast disaster\` keeps the intact host's data`, async () => {
    const scene = await rolledBack(code !== "diverged-no-quorum");
    const { cluster, intact, others, operator } = scene;
    await prove(observe(cluster), code, {
      cause: () => CAUSES[code](scene),
      says: /run `holdfast disaster`/,
      async remedy() {
        await cluster.run(2_000);
        assert.equal(await operator.disaster([intact]), intact);
        for (const host of others) host.start();
      },
    });
    await cluster.untilApplied();
    for (const node of cluster.nodes) assert.equal(cluster.read(node, "old"), "1");
    cluster.abandon();
  });
}

test("agent: its member opens slowly → it still has the others' reports when that may serve", async () => {
  const { cluster, intact } = await rolledBack();
  const start = intact.node.start.bind(intact.node);
  intact.node.start = (options) => sleep(cluster.time, 10_000).then(() => start(options));
  intact.start();
  await cluster.until(() => intact.agent.report().member !== undefined, "the member's start");
  assert.deepEqual(intact.agent.neighborNames.sort(), ["h2", "h3"]);
  cluster.abandon();
});
