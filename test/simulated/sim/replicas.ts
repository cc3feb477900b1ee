/** What must hold for the replicas of a healed cluster. */
import type { SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";
import { CheckFailed } from "./outcome.ts";

/** A replica measures its lag twice a second. */
const LAG_MS_MAX = 2_000;

/** Throws unless each host with --replica runs a replica that serves, even if it was replaced. */
export async function checkReplicas(cluster: SimulatedCluster): Promise<void> {
  const replicas = cluster.live.filter(({ isReplica }) => isReplica);
  // The last measurement may have begun before the faults ended.
  if (replicas.length > 0) await cluster.run(LAG_MS_MAX);
  for (const node of replicas) {
    const fault = faultOf(node, cluster);
    if (fault !== undefined) throw new CheckFailed("replicas stay", `${node.host} ${fault}`);
  }
}

function faultOf({ id, running }: ClusterNode, cluster: SimulatedCluster): string | undefined {
  const { isServing, lagMs } = running.replica;
  if (!running.isLearner) return "has a vote";
  if (!isServing) return "does not serve";
  if (lagMs === undefined || lagMs > LAG_MS_MAX) return `has a lag of ${lagMs} ms`;
  const unaware = cluster.live.find((other) => !other.running.replica.has(id));
  return unaware && `is a plain learner to ${unaware.host}`;
}
