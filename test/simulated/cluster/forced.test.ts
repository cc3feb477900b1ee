/** `--force-new-cluster` that is given again on a data directory where it has taken effect. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { MembershipChange } from "#member";
import { SimulatedCluster } from "./harness.ts";

const FORCED = { forceNewCluster: true };

async function forced() {
  const cluster = await SimulatedCluster.start({ seed: 64, size: 3 });
  await cluster.put("a", "1");
  await cluster.untilApplied();
  const [node, ...lost] = cluster.nodes;
  assert.ok(node !== undefined);
  for (const each of lost) {
    each.crash();
    cluster.forget(each);
  }
  /** Restarts the node and returns the number of members in its cluster. */
  const restart = async (options = {}): Promise<number> => {
    node.crash();
    await cluster.settled(node.start(options));
    await cluster.run(3_000);
    return node.running.members().length;
  };
  assert.equal(await restart(FORCED), 1);
  return { cluster, node, restart };
}

test("--force-new-cluster: left set while the cluster grows → ignored until after a start without it", async () => {
  const { cluster, node, restart } = await forced();
  const others = [await cluster.join("x"), await cluster.join("y")];
  await cluster.run(1_000);
  node.crash();
  await cluster.put("a", "2");
  for (const other of others) other.crash();
  assert.equal(await restart(FORCED), 3);
  for (const other of others) await cluster.settled(other.start());
  assert.equal(await restart(FORCED), 3, "it starts beside a leader too");
  assert.equal(await cluster.settled(cluster.getOn(node, "a")), "2");

  for (const other of others) other.crash();
  assert.equal(await restart(), 3);
  assert.equal(await restart(FORCED), 1);
  assert.equal(await cluster.get("a"), "2");
  await cluster.close();
});

test("--force-new-cluster: repeated after adding a voter that never started → a single member again", async () => {
  const { cluster, node, restart } = await forced();
  await cluster.settled(
    cluster.ask<MembershipChange>(node, (member, waiter) =>
      member.cluster.add(["http://mistyped:2380"], false, waiter),
    ),
  );
  await cluster.run(1_000);
  assert.equal(node.running.members().length, 2);
  assert.equal(await restart(FORCED), 1);
  assert.equal(await cluster.get("a"), "1");
  await cluster.close();
});

test("--force-new-cluster: another running member has a longer log → refused, but accepted on that member", async () => {
  const cluster = await SimulatedCluster.start({ seed: 65, size: 3 });
  await cluster.run(1_000);
  const [behind, ahead, lost] = cluster.nodes;
  assert.ok(behind !== undefined && ahead !== undefined && lost !== undefined);
  behind.crash();
  for (let count = 0; count < 20; count += 1) await cluster.put("a", String(count));
  await cluster.run(1_000);
  lost.crash();
  await cluster.run(5_000);
  await assert.rejects(
    cluster.settled(behind.start(FORCED)),
    new RegExp(`refused: ${ahead.host} is running and holds revision 21`),
  );
  ahead.crash();
  await cluster.settled(ahead.start(FORCED));
  assert.equal(await cluster.get("a"), "19");
  await cluster.close();
});

test("--force-new-cluster: on a member that has applied its removal → refused", async () => {
  const cluster = await SimulatedCluster.start({ seed: 65, size: 3 });
  await cluster.untilLeader();
  const [removed] = cluster.followers();
  await cluster.remove(removed.id);
  await cluster.run(1_000);
  for (const node of [...cluster.nodes, removed]) node.crash();
  await assert.rejects(cluster.settled(removed.start(FORCED)), /refused: this member was removed/);
  cluster.abandon();
});
