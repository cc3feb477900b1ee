/**
 * Turns a cluster report into one row for each member, and findings linked to their causes.
 *
 * One fault shows up differently on each member, and no member sees enough to diagnose it. So the
 * code that detects a problem only fills in an entry of `runbook`, for its host's report.
 * `exchange` collects the reports over the peer port, which works without a leader. `health-report`
 * queries every client URL, because a partition can hide a member from its peers, and `verdict`
 * merges the responses. This pure function then adds the findings that need several reports.
 * `holdfast health`, the console, `fleet status` and the metrics all show its result.
 */
import type { ZoneTolerance } from "#quorum";
import { type Finding, findingText, relationsOf } from "#runbook";
import { alarmFindings, withLargerQuota } from "./alarms.ts";
import { withCauses } from "./causes.ts";
import { clusterFindings, hostFindings, reportedOnce } from "./findings.ts";
import { withOneFork } from "./forks.ts";
import { fleetOf, type Host, hostsOf } from "./hosts.ts";
import { type MemberRow, placeOf, rowsOf } from "./member-row.ts";
import type { ClusterReport } from "./cluster-report.ts";
import { quorumFindings, quorumOf } from "./quorum.ts";
import { Reachability } from "./reachability.ts";
import { type RoundTrip, roundTripsOf, timeoutFindings } from "./round-trips.ts";
import { assessZones } from "./zones.ts";

export interface Assessment {
  readonly leader: string | undefined;
  readonly voters: number;
  readonly answeringVoters: number;
  /**
   * The number of voters that are running but sent no health report. `failureTolerance` counts them
   * as available.
   */
  readonly unknownVoters: number;
  /** How many more voters can fail. If negative, how many are missing for a quorum. */
  readonly failureTolerance: number;
  /**
   * How the cluster would tolerate the loss of each zone. Empty unless the cluster has a leader and
   * all available voters have a zone.
   */
  readonly zones: readonly ZoneTolerance[];
  readonly rows: readonly MemberRow[];
  /** The hosts without a member. */
  readonly standbys: readonly { name: string; zone: string | undefined; responds: boolean }[];
  /** The names of the drained hosts that still run. Missing if there are none. */
  readonly drained?: readonly string[];
  /** The pairs of running hosts that have no working connection. */
  readonly brokenLinks: readonly (readonly [string, string])[];
  /** Whether the cluster has split into two timelines. `failureTolerance` is then at most 0. */
  readonly isForked: boolean;
  readonly roundTrips: readonly RoundTrip[];
  readonly findings: readonly Finding[];
  /** The findings as text. */
  readonly problems: readonly string[];
}

export function assess(clusterReport: ClusterReport): Assessment {
  const rows = rowsOf(clusterReport);
  const hosts = hostsOf(clusterReport, rows);
  const place = placeOf(clusterReport);
  const fleet = fleetOf(clusterReport, rows);
  const reachability = new Reachability(hosts);
  const quorum = quorumOf(hosts, reachability);
  const reported = withOneFork(reportedOnce(clusterReport), hosts, place);
  const faults = hosts.flatMap(({ report }) => report?.faults ?? []);
  const isForked = [...reported, ...faults, ...clusterReport.findings]
    .map(relationsOf)
    .some(({ isSplit, isClusterWide }) => isSplit && isClusterWide);
  const isFrozen = isForked || quorum.failureTolerance < 0;
  const { voterZones = [], standbys = [], drained = [], isSpreading = false } = fleet ?? {};
  const { zones, findings: zoneFindings } = isFrozen
    ? { zones: [], findings: [] }
    : assessZones({ quorum, reachability, hosts, voterZones, isSpreading });
  const all = [
    ...reported,
    ...quorumFindings(quorum, hosts, place),
    ...clusterFindings(clusterReport, rows),
    ...zoneFindings,
    ...alarmFindings(clusterReport, rows),
    ...hostFindings(clusterReport, rows, hosts, {
      isFrozen,
      ...(fleet && { voterZones, standbys }),
    }),
    // Omit partitions during a fork, because its sides refuse each other's connections on purpose.
    ...(isForked ? [] : reachability.partitions(place)),
    ...(isFrozen ? [] : reachability.silentZones(place)),
    ...timeoutFindings(clusterReport),
    ...clusterReport.findings.filter((finding) => !isClosedForRestart(finding, hosts)),
  ].map((finding) => withLargerQuota(finding, clusterReport));
  const findings = withCauses(all, hosts);
  return {
    leader: rows.find(({ role }) => role === "leader")?.name,
    voters: quorum.voters.length,
    answeringVoters: quorum.voters.filter(({ report }) => report !== undefined).length,
    unknownVoters: quorum.voters.filter(({ role }) => role === "unknown").length,
    failureTolerance: isForked ? Math.min(0, quorum.failureTolerance) : quorum.failureTolerance,
    zones,
    rows: isFrozen ? rows : rows.map((row) => withFleetRole(row, voterZones)),
    standbys: hosts
      .slice(rows.length)
      .map(({ name, zone, role }) => ({ name, zone, responds: role === "standby" })),
    ...(drained.length > 0 && { drained }),
    brokenLinks: isForked ? [] : reachability.brokenLinks,
    isForked,
    roundTrips: roundTripsOf(clusterReport.members),
    findings,
    problems: findings.map(findingText),
  };
}

/**
 * Whether the finding is only due to `fleet restart`: a restarting host may close its client port
 * just after it has reported.
 */
function isClosedForRestart({ state, member }: Finding, hosts: readonly Host[]): boolean {
  return (
    state === "endpoint-unreachable" &&
    hosts.some(({ name, work }) => name === member && work === "restart")
  );
}

/**
 * Changes the role "replica" to "learner" for a member in one of the fleet's voter zones. In a
 * fleet with voter zones every learner runs as a replica, but a learner inside those zones is about
 * to be promoted.
 */
function withFleetRole(row: MemberRow, voterZones: readonly string[]): MemberRow {
  const isInside = row.zone !== undefined && voterZones.includes(row.zone);
  return row.role === "replica" && isInside ? { ...row, role: "learner" } : row;
}
