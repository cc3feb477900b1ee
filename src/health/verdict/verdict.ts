/** Assesses a poll of the cluster, and adds the overall verdict, such as "healthy". */
import {
  assess,
  type Assessment as ReportAssessment,
  type MemberRow,
  type ClusterReport,
} from "#assessment";
import { relationsOf } from "#runbook";
import type { MemberAlarm } from "./answers.ts";
import { clusterVerdict, healthBy, type MemberHealth } from "./member-check.ts";
import type { MemberPoll } from "./member-poll.ts";

export interface ClusterPoll {
  /** What each member answered at its client URLs, in the order of `clusterReport.members`. */
  readonly members: readonly MemberPoll[];
  /** The alarms of all members, from the first member that responded. */
  readonly alarms: readonly MemberAlarm[];
  readonly clusterReport: ClusterReport;
}

export interface Assessment extends ReportAssessment {
  /** "healthy", "degraded", "unavailable", "unhealthy", or "unknown" if that is not known. */
  readonly verdict: string;
  readonly isHealthy: boolean;
  /** What etcd's `cluster-health` prints for the members. */
  readonly lines: readonly string[];
}

export function assessPoll(poll: ClusterPoll, minor: number): Assessment {
  const found = assess(poll.clusterReport);
  const healths = found.rows.map((row, at) => healthOf(poll, row, at));
  const lines = healths.flatMap((one) => one.lines);
  const verdicts = healths.map(({ verdict }) => verdict);
  const verdict = clusterVerdict(verdicts, minor);
  const isHealthy = verdict === "healthy";
  // Check for a split separately: members on both sides pass /health while each side has a leader.
  const isSplit = found.findings.some((finding) => relationsOf(finding).isSplit);
  if (isHealthy && isSplit) return { verdict: "degraded", isHealthy: false, ...found, lines };
  // NOSPACE fails every member's /health, although the cluster serves everything but puts.
  const hasOnlyNoSpace =
    poll.clusterReport.alarms.some(({ alarm }) => alarm === "NOSPACE") &&
    poll.clusterReport.alarms.every(({ alarm }) => alarm !== "CORRUPT");
  const hasQuorum = found.leader !== undefined && found.failureTolerance >= 0;
  if (verdict === "unavailable" && hasOnlyNoSpace && hasQuorum) {
    return { verdict: "degraded", isHealthy, ...found, lines };
  }
  const isUnknown = !isHealthy && verdicts.every((one) => one === "healthy" || one === "unknown");
  return { verdict: isUnknown ? "unknown" : verdict, isHealthy, ...found, lines };
}

/** A member's health. If the caller cannot reach it, uses the report that its peers fetched. */
function healthOf(
  { members, clusterReport }: ClusterPoll,
  { role, term }: MemberRow,
  at: number,
): MemberHealth {
  const { member, health } = members[at] as MemberPoll;
  // If /health passed but the report shows no leader, trust the report: the member may have lost
  // its leader in between.
  if (health.verdict === "healthy" && role === "no leader" && term !== undefined) {
    return healthBy(member, "unhealthy", "it reports that it has no leader");
  }
  if (health.verdict !== "unreachable") return health;
  const unreached = `[${member.clientUrls.join(" ")}] cannot be checked from here`;
  const state = clusterReport.members[at]?.report?.member;
  if (state !== undefined) {
    const verdict = state.failure === undefined ? "healthy" : "unhealthy";
    return healthBy(member, verdict, `got ${verdict} result from its report; ${unreached}`);
  }
  return role === "unknown" ? healthBy(member, "unknown", `it runs, but ${unreached}`) : health;
}
