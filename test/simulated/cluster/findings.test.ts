/** The findings of a simulated member that has lost or damaged its data, and their remedies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { prove, type Steps, WAIT } from "../../support/fixtures/proof.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode, StartOptions } from "./node.ts";
import { observe } from "./observer.ts";

type Scene = Awaited<ReturnType<typeof scene>>;

/** Three members that hold the key "old". `node` is a follower, and `image` predates that key. */
async function scene(isStrict: boolean) {
  const settings = isStrict ? ({ rollbackProtection: "strict" } as const) : {};
  const cluster = await SimulatedCluster.start({ seed: 78, size: 3, settings });
  await cluster.run(1_500);
  const leader = await cluster.untilLeader();
  const [node, other] = cluster.followers();
  const image = node.image();
  for (let count = 0; count < 5; count += 1) await cluster.put("old", "value");
  await cluster.run(1_500);
  const restart = (one: ClusterNode, options: StartOptions = {}) => {
    one.crash();
    return cluster.settled(one.start(options));
  };
  const wipe = (one: ClusterNode) => {
    one.crash();
    one.wipe();
    return restart(one);
  };
  const misapply = async (): Promise<void> => {
    node.misapply("wrongValue");
    await cluster.settled(cluster.putOn(leader, "wrong", "value"));
    await cluster.until(() => node.running.isQuarantined, "the quarantine");
  };
  return { cluster, leader, node, other, image, restart, wipe, misapply };
}

const ROWS = {
  empty: ({ node, wipe }) => ({ cause: () => wipe(node), remedy: WAIT }),
  rejoining: ({ node, wipe }) => ({ cause: () => wipe(node), remedy: WAIT }),
  "empty-no-quorum": ({ node, other, wipe, restart }) => ({
    cause: () => {
      other.crash();
      return wipe(node);
    },
    says: /start any stopped members/,
    remedy: () => restart(other),
  }),
  "rolled-back": ({ node, image, restart }) => ({
    cause: () => {
      node.putBack(image);
      return restart(node);
    },
    remedy: WAIT,
  }),
  "rollback-check-pending": ({ leader, node, other, restart }) => ({
    cause: () => {
      leader.crash();
      return restart(node).then(() => restart(other));
    },
    says: /start those members/,
    remedy: () => restart(leader),
  }),
  "thread-failed": ({ cluster, node, restart }) => ({
    async cause() {
      await restart(node);
      const { backend } = node.running.core.state.current;
      backend.verify = () => Promise.reject(new Error("it exited with code 1"));
      await cluster.run(60_000);
    },
    says: /its scrubber thread has failed 2 times: it exited with code 1/,
    async remedy() {
      Reflect.deleteProperty(node.running.core.state.current.backend, "verify");
      await cluster.run(30_000);
    },
  }),
  "store-repair": ({ misapply }) => ({ cause: misapply, remedy: WAIT }),
  "faulty-hardware": ({ cluster, node, misapply }) => ({
    async cause() {
      for (let repairs = 0; repairs < 3; repairs += 1) {
        await misapply();
        await cluster.until(() => !node.running.isQuarantined, "the repair");
        await cluster.run(2_000);
      }
      await misapply();
    },
    says: /move it to another machine/,
    async remedy() {
      await cluster.remove(node.id);
      await cluster.until(() => node.wasRemoved, "the removal");
      cluster.forget(node);
      await cluster.promote((await cluster.join("m4", { isLearner: true })).id);
    },
  }),
} satisfies Record<string, (scene: Scene) => Steps>;

for (const code of Object.keys(ROWS) as (keyof typeof ROWS)[]) {
  test(`findings: ${code} → its remedy clears it, and every member has the data`, async (t) => {
    const made = await scene(code === "rollback-check-pending");
    const { cluster } = made;
    t.after(() => cluster.abandon());
    await prove(observe(cluster), code, ROWS[code](made));
    await cluster.untilApplied();
    for (const node of cluster.nodes) assert.equal(cluster.read(node, "old"), "value");
  });
}
