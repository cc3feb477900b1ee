/** Interprets the status collected from a cluster: one row per member, and a list of findings. */
import { quorumSize, type ZoneTolerance } from "#base";
import { type Finding, findingText } from "#runbook";
import {
  clusterFindings,
  ignoredPriorities,
  memberFindings,
  withoutLaterSteps,
} from "./findings.ts";
import type { ClusterPoll, MemberPoll } from "./poll.ts";
import { clusterVerdict } from "./member-check.ts";
import { type MemberRow, type Role, rowOf } from "./member-row.ts";
import { assessZones, zoneOf } from "./zones.ts";
import { type RoundTrip, roundTripsOf, timeoutFindings } from "./round-trips.ts";

export interface Assessment {
  /** "healthy", "degraded", "unavailable", "unhealthy", or "unknown" if TLS blocked all queries. */
  readonly verdict: string;
  readonly isHealthy: boolean;
  readonly leader: string | undefined;
  readonly voters: number;
  readonly answeringVoters: number;
  /** Voters that run but fail the TLS handshake. `failureTolerance` counts them as available. */
  readonly unknownVoters: number;
  /** How many more voters can fail. If negative, how many are missing for a quorum. */
  readonly failureTolerance: number;
  /** Empty unless the cluster has a leader and all available voters have a zone. */
  readonly zones: readonly ZoneTolerance[];
  readonly rows: readonly MemberRow[];
  readonly roundTrips: readonly RoundTrip[];
  readonly findings: readonly Finding[];
  /** The findings as text. */
  readonly problems: readonly string[];
}

/** Assesses one poll of a cluster. Counters count from `before`, the previous poll, if given. */
export function assess(poll: ClusterPoll, minor: number, before?: ClusterPoll): Assessment {
  const committed = committedOf(poll);
  const earlier = new Map(before?.members.map((one) => [one.member.id, one.metrics]));
  const rows = poll.members.map((one) => {
    const row = rowOf(one, poll, { committed, before: earlier.get(one.member.id) });
    return { ...row, zone: zoneOf(one, poll) };
  });
  const voting = rows.filter((_, at) => poll.members[at]?.member.isLearner === false);
  const count = (...roles: Role[]) => voting.filter(({ role }) => roles.includes(role)).length;
  const led = count("leader", "follower", "learner");
  const unknownVoters = count("unknown");
  const needed = quorumSize(voting.length);
  // If a quorum has a leader, a voter that has none is partitioned, and counts as unavailable.
  const counting = led + unknownVoters + (led + unknownVoters < needed ? count("no leader") : 0);
  const failureTolerance = counting - needed;
  const answeringVoters = led + count("no leader", "recovering");
  const leader = rows.find(({ role }) => role === "leader")?.name;
  const names = new Map(rows.map(({ id, name }) => [id, name]));
  const { zones, findings: zoneFindings } = assessZones(voting, failureTolerance);
  const findings = withoutLaterSteps([
    ...clusterFindings(poll, {
      failureTolerance,
      voters: voting.length,
      hasMissing: counting < voting.length,
      hasLeader: leader !== undefined || unknownVoters > 0,
    }),
    ...zoneFindings,
    ...poll.members.flatMap((one, at) => {
      const context = { names, present: connectableOf(poll), before: earlier.get(one.member.id) };
      return memberFindings(one, rows[at] as MemberRow, context);
    }),
    ...timeoutFindings(poll),
    ...ignoredPriorities(rows),
  ]);
  const isUnknown = unknownVoters > 0 && answeringVoters === 0 && failureTolerance >= 0;
  return {
    ...verdictOf(poll, minor),
    ...(isUnknown && { verdict: "unknown" }),
    leader,
    voters: voting.length,
    answeringVoters,
    unknownVoters,
    failureTolerance,
    zones,
    rows,
    roundTrips: roundTripsOf(poll.members),
    findings,
    problems: findings.map(findingText),
  };
}

function verdictOf(poll: ClusterPoll, minor: number): Pick<Assessment, "verdict" | "isHealthy"> {
  const verdicts = poll.members.map(({ health }) => health.verdict);
  const { line, isHealthy } = clusterVerdict(verdicts, minor);
  // If the members have split into several clusters, each passes /health while it has a leader.
  const isSplit = poll.members.some(hasConflict) || (poll.differentClusters?.length ?? 0) > 0;
  if (isHealthy && isSplit) return { verdict: "degraded", isHealthy: false };
  return { verdict: line.trimEnd().replace("cluster is ", ""), isHealthy };
}

function hasConflict({ report }: MemberPoll): boolean {
  return report?.findings.some(({ state }) => state === "incarnation-conflict") === true;
}

/** The IDs of the members that the others should be connected to. */
function connectableOf({ members }: ClusterPoll): ReadonlySet<string> {
  const present = members.filter((one) => one.status !== undefined && !hasConflict(one));
  return new Set(present.map(({ member }) => member.id.toString(16)));
}

/** The commit index, as reported by the leader with the highest term. */
function committedOf({ members }: ClusterPoll): number | undefined {
  const leaders = members
    .map(({ status }) => status)
    .filter((status) => status !== undefined)
    .filter(({ leader, header }) => leader === header.memberId);
  return leaders.sort((a, b) => b.raftTerm - a.raftTerm)[0]?.raftIndex;
}
