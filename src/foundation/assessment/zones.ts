/** Whether a cluster survives the loss of each zone, and the findings if it does not. */
import { fatalZones, type ZonedVoter, type ZoneTolerance, zoneTolerance } from "#base";
import { diagnose, type Finding } from "#runbook";
import type { MemberRow, Role } from "./member-row.ts";

export interface ZoneAssessment {
  readonly zones: readonly ZoneTolerance[];
  readonly findings: readonly Finding[];
}

/** The roles that count toward the failure tolerance while the cluster has a leader. */
const AVAILABLE: ReadonlySet<Role> = new Set(["leader", "follower", "learner", "unknown"]);

/** `voting` has the rows of the voters. */
export function assessZones(
  voting: readonly MemberRow[],
  failureTolerance: number,
): ZoneAssessment {
  // Without a leader every zone would look fatal, and other findings say what is wrong.
  if (failureTolerance < 0 || !voting.some(({ role }) => role === "leader")) {
    return { zones: [], findings: [] };
  }
  const voters = voting.map(({ name, zone = "", role }): ZonedVoter => {
    return { name, zone, isAvailable: AVAILABLE.has(role) };
  });
  const zones = zoneTolerance(voters);
  return { zones, findings: zoneFindings(voters, zones, failureTolerance) };
}

function zoneFindings(
  voters: readonly ZonedVoter[],
  zones: readonly ZoneTolerance[],
  failureTolerance: number,
): Finding[] {
  // Voters that share one zone, or have none, were not meant to survive the loss of a zone.
  if (new Set(voters.map(({ zone }) => zone)).size < 2) return [];
  const name = "";
  const members = voters.filter((one) => one.isAvailable && one.zone === "").map((one) => one.name);
  if (members.length > 0) return [diagnose("zone-missing", { name, members })];
  const crowded = fatalZones(
    zoneTolerance(voters.map((voter) => ({ ...voter, isAvailable: true }))),
  );
  if (crowded.length > 0) return [diagnose("zone-holds-quorum", { name, zones: crowded })];
  // With a tolerance of 0, "no-fault-tolerance" already says more than this would.
  if (failureTolerance === 0 || fatalZones(zones).length === 0) return [];
  return [diagnose("no-zone-tolerance", { name, zones: fatalZones(zones) })];
}
