/** Watches the findings of simulated members, for `prove`. */
import assert from "node:assert/strict";
import type { HealthCheck, Observer } from "../../support/fixtures/proof.ts";
import type { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

/** Without `only`, it watches the hosts that the cluster has at each moment. */
export function observe(cluster: SimulatedCluster, only?: readonly ClusterNode[]): Observer {
  const look = (nodes = only ?? cluster.nodes): HealthCheck => ({
    isHealthy: nodes.every(
      ({ member }) => member !== undefined && member.leader !== 0n && member.faults().length === 0,
    ),
    findings: nodes.flatMap(({ member }) =>
      member === undefined
        ? []
        : [...member.faults(), ...member.findings(true), ...member.files.findings()],
    ),
  });
  return {
    kind: "simulated",
    async until(what, isWanted) {
      let check = look();
      await cluster.until(() => isWanted((check = look())), what);
      return check;
    },
    run: (command) => assert.fail(`only real processes can run ${command}`),
  };
}
