/** Compares the hosts' zone flags with the voter zones that the cluster has stored. Pure. */
import { isSameCluster } from "#recovery";
import { diagnose, type Finding } from "#runbook";
import type { HostReport } from "./report.ts";
import type { FleetStatus } from "./status.ts";

type Host = Pick<HostReport, "cluster" | "name" | "voterZones" | "zone">;

export function zoneFindings(
  { cluster, voterZones: stored }: Pick<FleetStatus, "cluster" | "voterZones">,
  hosts: readonly Host[],
): Finding[] {
  // Report nothing until voter zones are stored: the fleet's plan already explains why
  // --voter-zones is not in effect.
  if (stored === undefined) return [];
  const namesWhere = (is: (host: Host) => boolean): string[] =>
    hosts
      .filter((host) => isSameCluster(host.cluster, cluster) && is(host))
      .map(({ name }) => name);
  const members = namesWhere(({ zone }) => zone === "" && stored.length > 0);
  const differing = namesWhere(
    ({ voterZones = stored }) => voterZones.toSorted().join() !== stored.toSorted().join(),
  );
  const difference = { name: "", setting: "--voter-zones", groups: [differing], stored };
  return [
    ...(members.length > 0
      ? [diagnose("zone-missing", { name: "", members, hasVoterZones: true })]
      : []),
    ...(differing.length > 0 ? [diagnose("settings-differ", difference)] : []),
  ];
}
