/**
 * Checks whether the cluster would keep its quorum after the loss of any one zone, and returns
 * findings if it would not.
 */
import {
  fatalZones,
  quorumSize,
  type ZonedVoter,
  type ZoneTolerance,
  zoneTolerance,
} from "#quorum";
import { diagnose, type Finding } from "#runbook";
import { type Host, isSilent } from "./hosts.ts";
import type { Quorum } from "./quorum.ts";
import type { Reachability } from "./reachability.ts";

export interface ZoneAssessment {
  readonly zones: readonly ZoneTolerance[];
  readonly findings: readonly Finding[];
}

interface Layout {
  readonly quorum: Quorum;
  readonly reachability: Reachability;
  readonly hosts: readonly Host[];
  readonly voterZones: readonly string[];
  readonly isSpreading: boolean;
}

export function assessZones(layout: Layout): ZoneAssessment {
  const { voters: voting, available } = layout.quorum;
  // Skip the check without a leader: the loss of any zone would look fatal, and other findings
  // already report the outage.
  const leader = voting.find(({ role }) => role === "leader");
  if (leader === undefined) return { zones: [], findings: [] };
  // A voter that is cut off only from the current leader can still vote for the next leader.
  const electors = voting.filter(
    (host) => available.includes(host) || layout.reachability.isCut(host, leader),
  );
  const voters = voting.map((host): ZonedVoter => {
    return { name: host.name, zone: host.zone ?? "", isAvailable: available.includes(host) };
  });
  const zones = zoneTolerance(voters).map((row) => {
    const remainingVoters = layout.reachability.votesAmong(
      (row.zone === leader.zone ? electors : available).filter(({ zone }) => zone !== row.zone),
    );
    return { ...row, remainingVoters, survivesLoss: remainingVoters >= quorumSize(voters.length) };
  });
  return { zones, findings: zoneFindings(voters, zones, layout) };
}

function crowding(
  zones: readonly string[],
  { quorum, hosts, voterZones, isSpreading }: Layout,
): Finding {
  const isMoving =
    isSpreading ||
    (voterZones.length > 0 && quorum.voters.some(({ zone = "" }) => !voterZones.includes(zone)));
  const holdsAll = (zone: string): boolean =>
    hosts.filter((host) => host.zone === zone && !isSilent(host)).length >= quorum.voters.length;
  const voterZone = voterZones.length === 2 ? [...zones, ...voterZones].find(holdsAll) : undefined;
  return diagnose("zone-holds-quorum", { name: "", zones, voterZone, isMoving });
}

function zoneFindings(
  voters: readonly ZonedVoter[],
  zones: readonly ZoneTolerance[],
  layout: Layout,
): Finding[] {
  // Report nothing if all voters are in one zone, or no voter has a zone. Such a cluster is not
  // meant to survive the loss of a zone.
  if (new Set(voters.map(({ zone }) => zone)).size < 2) return [];
  const name = "";
  const members = voters.filter((one) => one.isAvailable && one.zone === "").map((one) => one.name);
  if (members.length > 0) return [diagnose("zone-missing", { name, members })];
  const crowded = fatalZones(
    zoneTolerance(voters.map((voter) => ({ ...voter, isAvailable: true }))),
  );
  if (crowded.length > 0) return [crowding(crowded, layout)];
  // Skip this finding at a failure tolerance of 0, where "no-fault-tolerance" covers it.
  if (layout.quorum.failureTolerance === 0 || fatalZones(zones).length === 0) return [];
  return [diagnose("no-zone-tolerance", { name, zones: fatalZones(zones) })];
}
