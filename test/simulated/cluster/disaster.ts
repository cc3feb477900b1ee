/** `holdfast disaster` in a cluster whose members have run without a supervisor so far. */
import assert from "node:assert/strict";
import { SimulatedHost, type World } from "../fleet/sim-host.ts";
import { Operator } from "../fleet/sim-operator.ts";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** Long enough for the restarted hosts to elect their leaders, and to find each other. */
const MEETING_MS = 8_000;

/**
 * Restarts all members with the supervisor that the server gives them, and runs the command on the
 * first host of `side` that accepts it. Resolves to that host once all hosts vote in its cluster.
 */
export async function keepDataOf(
  cluster: SimulatedCluster,
  side: readonly ClusterNode[],
): Promise<ClusterNode> {
  const { nodes, network, invariants } = cluster;
  const hosts: SimulatedHost[] = [];
  const world: World = {
    ...{ cluster, hosts, settings: { size: nodes.length, bootstrapExpect: 0, deadAfterMs: 0 } },
    srvRecords: () => undefined,
    canReach: (from, to) => !network.isCut(from, to),
    breach: (text) => assert.fail(text),
  };
  invariants.mayFork = true;
  hosts.push(...nodes.map((node) => new SimulatedHost(world, node.host, "", node)));
  for (const host of hosts) {
    host.hasAgent = false;
    // The host uses its disk while no member runs, and a delay needs the timers of one.
    host.node.diskDelayMaxMs = 0;
    host.crash();
    host.start();
  }
  await cluster.run(MEETING_MS);
  const own = hosts.filter(({ node }) => side.includes(node));
  let kept = await new Operator(world).keep(own);
  // With strict protection, a majority waits for a voter of the other side. The command then refers
  // to their logs, which advise this restart.
  const waiting = hosts.filter(({ node }) =>
    node.member?.faults().some(({ state }) => state === "rollback-check-pending"),
  );
  if (kept === undefined && waiting.length > 0) {
    for (const host of waiting) {
      host.crash();
      host.node.detects = true;
      host.start();
    }
    await cluster.run(MEETING_MS);
    kept = await new Operator(world).keep(own);
  }
  assert.ok(kept !== undefined, `the command is refused\n${cluster.trace.last(5, /operator:/)}`);
  const votes = ({ member }: ClusterNode): boolean =>
    member !== undefined &&
    member.leader !== 0n &&
    member.incarnation === kept.node.member?.incarnation &&
    !member.isQuarantined &&
    !member.isLearner;
  await cluster.until(() => nodes.every(votes), `all hosts to join ${kept.name}`);
  return kept.node;
}
