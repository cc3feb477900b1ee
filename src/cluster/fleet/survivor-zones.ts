/** Which zones vote after `holdfast disaster`. Pure. */
import { isSameCluster } from "#recovery";
import { voterZonesAfter } from "./record.ts";
import type { HostReport } from "./report.ts";

/** The zones of the responding hosts that belong to this host's cluster, this host first. */
export function survivorZones(hosts: readonly [HostReport, ...HostReport[]]): string[] {
  const [self] = hosts;
  return hosts
    .filter(({ cluster }) => isSameCluster(cluster, self.cluster))
    .map(({ zone }) => zone);
}

/** The note on the new voter zones that `holdfast disaster` prints before it asks to confirm. */
export function voterZonesNotes(hosts: readonly [HostReport, ...HostReport[]]): string[] {
  const { id: memberId = "", record } = hosts[0].member ?? {};
  const after =
    (record && voterZonesAfter(record, { memberId, zones: survivorZones(hosts) })) ?? [];
  return after.length === 0 ? [] : [`The voter zones will be: ${after.join(", ")}.`];
}
