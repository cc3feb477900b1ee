/** A fleet for tests that inject their own faults. */
import { SimulatedCluster } from "../cluster/harness.ts";
import { SimulatedHost, type World } from "./sim-host.ts";

/** Starts three empty hosts with agents, which all reach each other. */
export function startThreeHosts(seed: number): World {
  const settings = { heartbeatMs: 200, logSegmentBytes: 65_536 };
  const cluster = new SimulatedCluster({ seed, size: 0, diskDelayMaxMs: 0, settings });
  const hosts: SimulatedHost[] = [];
  const world: World = {
    ...{ cluster, hosts, settings: { size: 3, bootstrapExpect: 3, deadAfterMs: 600_000 } },
    srvRecords: () => hosts.flatMap(({ node }) => node.peerUrls),
    canReach: () => true,
    breach: (text) => cluster.invariants.breaches.push(text),
  };
  hosts.push(...["h1", "h2", "h3"].map((name) => new SimulatedHost(world, name, "z")));
  for (const host of hosts) host.start();
  return world;
}
