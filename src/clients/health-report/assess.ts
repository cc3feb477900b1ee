/** Interprets the status collected from a cluster: one row per member, and a list of findings. */
import { quorumSize } from "#base";
import { type Finding, findingText } from "#runbook";
import { clusterFindings, memberFindings } from "./findings.ts";
import type { Look, MemberLook } from "./look.ts";
import { clusterVerdict } from "./member-check.ts";
import { type MemberRow, type Role, rowOf } from "./member-row.ts";

export interface Assessment {
  /** "healthy", "degraded", "unavailable", "unhealthy", or "unknown" if TLS blocked all queries. */
  readonly verdict: string;
  readonly isHealthy: boolean;
  readonly leader: string | undefined;
  readonly voters: number;
  readonly answeringVoters: number;
  /** Voters that are running but fail the TLS handshake. `spare` counts them as available. */
  readonly unknownVoters: number;
  /** How many more voters can fail. If negative, how many are missing for a quorum. */
  readonly spare: number;
  readonly rows: readonly MemberRow[];
  readonly findings: readonly Finding[];
  /** The findings as text. */
  readonly troubles: readonly string[];
}

/** Counters are measured since `before`, the previous poll, if there is one. */
export function assess(look: Look, minor: number, before?: Look): Assessment {
  const committed = committedOf(look);
  const earlier = new Map(before?.members.map((one) => [one.member.id, one.metrics]));
  const rows = look.members.map((one) => {
    return rowOf(one, look, { committed, before: earlier.get(one.member.id) });
  });
  const voting = rows.filter((_, at) => look.members[at]?.member.isLearner === false);
  const count = (...roles: Role[]) => voting.filter(({ role }) => roles.includes(role)).length;
  const led = count("leader", "follower", "learner");
  const unknownVoters = count("unknown");
  const needed = quorumSize(voting.length);
  // A leaderless voter counts only if no quorum follows a leader. Otherwise it is partitioned.
  const counting = led + unknownVoters + (led + unknownVoters < needed ? count("no leader") : 0);
  const spare = counting - needed;
  const answeringVoters = led + count("no leader", "recovering");
  const leader = rows.find(({ role }) => role === "leader")?.name;
  const names = new Map(rows.map(({ id, name }) => [id, name]));
  const findings = [
    ...clusterFindings(look, {
      spare,
      voters: voting.length,
      hasMissing: counting < voting.length,
      hasLeader: leader !== undefined || unknownVoters > 0,
    }),
    ...look.members.flatMap((one, at) => {
      const around = { names, present: connectableOf(look), before: earlier.get(one.member.id) };
      return memberFindings(one, rows[at] as MemberRow, around);
    }),
  ];
  const isUnknown = unknownVoters > 0 && answeringVoters === 0 && spare >= 0;
  return {
    ...verdictOf(look, minor),
    ...(isUnknown && { verdict: "unknown" }),
    leader,
    voters: voting.length,
    answeringVoters,
    unknownVoters,
    spare,
    rows,
    findings,
    troubles: findings.map(findingText),
  };
}

function verdictOf(look: Look, minor: number): Pick<Assessment, "verdict" | "isHealthy"> {
  const verdicts = look.members.map(({ health }) => health.verdict);
  const { line, isHealthy } = clusterVerdict(verdicts, minor);
  // Each side of a conflict passes /health as long as it has a leader.
  if (isHealthy && look.members.some(hasConflict)) return { verdict: "degraded", isHealthy: false };
  return { verdict: line.trimEnd().replace("cluster is ", ""), isHealthy };
}

function hasConflict({ report }: MemberLook): boolean {
  return report?.findings.some(({ state }) => state === "incarnation-conflict") === true;
}

/** The IDs of the members that the others should be connected to. */
function connectableOf({ members }: Look): ReadonlySet<string> {
  const present = members.filter((one) => one.status !== undefined && !hasConflict(one));
  return new Set(present.map(({ member }) => member.id.toString(16)));
}

/** The leader of the newest term knows what is committed. */
function committedOf({ members }: Look): number | undefined {
  const leaders = members
    .map(({ status }) => status)
    .filter((status) => status !== undefined)
    .filter(({ leader, header }) => leader === header.memberId);
  return leaders.sort((a, b) => b.raftTerm - a.raftTerm)[0]?.raftIndex;
}
