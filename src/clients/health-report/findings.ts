/** Diagnoses a cluster from its polled status, as findings that the runbook module defines. */
import { PRIORITY_DEFAULT } from "#base";
import { diagnose, type Finding, type History, type StateName } from "#runbook";
import { capacityFindings, hasDiskSpace, STATE_SHARE_MAX, stateShareOf } from "./capacity.ts";
import type { ClusterPoll, MemberPoll } from "./poll.ts";
import type { MetricsPage } from "./metrics-page.ts";
import { CLOCK_METRIC, type MemberRow, secondsText } from "./member-row.ts";

/** The alert thresholds of docs/operating/monitoring.md. */
const FSYNC_SECONDS_MAX = 0.1;
const CLOCK_SECONDS_MAX = 1;
const SHARE_MAX = 0.8;
/** A member lags if it is this many entries behind: more than commit during one poll. */
const LAG_ENTRIES_MAX = 1_000;

const ACTIVE_PEERS = "etcd_network_active_peers";
const LATE_HEARTBEATS = "etcd_server_heartbeat_send_failures_total";

/** Failed checks and Status errors that another finding already covers. */
const COVERED_CHECKS = /^(serializable_read|linearizable_read|data_corruption|non_learner):/;
const READ_CHECKS = /^(serializable_read|linearizable_read):/;
const SELF_REPORTED_CHECKS = /^(time_travel|incarnation):/;
const COVERED_ERRORS = /alarm|no leader|NOSPACE|CORRUPT|TIME_TRAVEL/i;

export interface Voting {
  readonly failureTolerance: number;
  readonly voters: number;
  readonly hasMissing: boolean;
  readonly hasLeader: boolean;
}

export function clusterFindings(poll: ClusterPoll, voting: Voting): Finding[] {
  const reported = poll.members.flatMap(({ report }) => report?.findings ?? []);
  // Every member reports a split cluster in slightly different words. Keep one report per split.
  const conflicts = Map.groupBy(
    reported.filter(({ member }) => member === undefined),
    ({ problem }) => problem.match(/\b[0-9a-f]{16}\b/g)?.join(),
  );
  const longest = [...conflicts.values()].flatMap((same) =>
    same.toSorted((a, b) => b.action.length - a.action.length).slice(0, 1),
  );
  // If members report why there is no quorum, their advice replaces the generic advice.
  const isExplained =
    longest.length > 0 || reported.some(({ state }) => state.endsWith("-no-quorum"));
  const { differentClusters: clusters = [] } = poll;
  const isSplit =
    clusters.length > 0 && !longest.some(({ state }) => state === "incarnation-conflict");
  return [
    ...longest,
    ...(isSplit ? [diagnose("different-clusters", { name: "", clusters })] : []),
    ...(isExplained ? [] : quorumFindings(voting)),
    ...ownerlessAlarms(poll),
    ...prefixQuotaFindings(poll),
  ];
}

function isAboutPrefixQuota({ state }: Finding): boolean {
  return state.startsWith("prefix-quota-");
}

/** Every member reports the same prefixes. Take them from the one that has applied the most. */
function prefixQuotaFindings({ members }: ClusterPoll): Finding[] {
  const reports = members.flatMap(({ report }) => report ?? []);
  const [newest] = reports.sort((a, b) => b.revision - a.revision);
  return newest?.warnings.filter(isAboutPrefixQuota) ?? [];
}

function quorumFindings({ failureTolerance, voters, hasMissing, hasLeader }: Voting): Finding[] {
  const name = "";
  if (failureTolerance < 0)
    return [diagnose("no-quorum", { name, missing: -failureTolerance, voters })];
  return [
    ...(hasLeader ? [] : [diagnose("no-leader", { name })]),
    // Warn only if a voter is missing: a healthy cluster of two tolerates no failure by design.
    ...(failureTolerance === 0 && hasMissing ? [diagnose("no-fault-tolerance", { name })] : []),
  ];
}

function revisionOf({ status, report }: MemberPoll): number {
  return status?.header.revision ?? report?.revision ?? 0;
}

function historyOf(poll: MemberPoll): History {
  const revision = revisionOf(poll);
  const compacted = poll.metrics?.value("etcd_debugging_mvcc_compact_revision") ?? -1;
  return { revision, isCompacted: compacted >= revision };
}

/** Alarms for all members, and those of removed members. */
function ownerlessAlarms({ members, alarms }: ClusterPoll): Finding[] {
  const name = "";
  const [history = { revision: 0 }] = members
    .map(historyOf)
    .sort((a, b) => b.revision - a.revision);
  return alarms
    .filter(({ memberId }) => !members.some(({ member }) => member.id === memberId))
    .map(({ memberId, alarm }) => {
      if (memberId === 0n && alarm === "corrupt") return diagnose("corrupt-cluster", { name });
      if (memberId === 0n && alarm === "nospace")
        return diagnose("quota-exceeded", { name, ...history });
      const facts = { name, alarm: alarm.toUpperCase(), id: memberId.toString(16) };
      return diagnose("alarm-of-removed-member", facts);
    });
}

/** A leader that reports no priority cannot say itself why a preferred member does not lead. */
export function ignoredPriorities(rows: readonly MemberRow[]): Finding[] {
  const leader = rows.find(({ role }) => role === "leader");
  if (leader === undefined || leader.leaderPriority !== undefined) return [];
  const isAnyPreferred = rows.some(({ leaderPriority = 0 }) => leaderPriority > PRIORITY_DEFAULT);
  return isAnyPreferred ? [diagnose("leader-ignores-priorities", { name: leader.name })] : [];
}

/** The steps of a move to the cluster secret, in order. Each member reports the one it is at. */
const TRANSITION_STEPS: readonly string[] = [
  "tls-transition-hosts",
  "tls-transition-clients",
  "tls-transition-done",
] satisfies StateName[];

/** Drops the advice to take a step while another member still needs an earlier one. */
export function withoutLaterSteps(findings: readonly Finding[]): Finding[] {
  const next = TRANSITION_STEPS.find((step) => findings.some(({ state }) => state === step));
  return findings.filter(({ state }) => state === next || !TRANSITION_STEPS.includes(state));
}

export interface ClusterContext {
  /** The names of all members, by id. */
  readonly names: ReadonlyMap<string, string>;
  /** The IDs of the members that responded. */
  readonly present: ReadonlySet<string>;
  /** This member's metrics from the previous poll. */
  readonly before: MetricsPage | undefined;
}

export function memberFindings(
  poll: MemberPoll,
  row: MemberRow,
  context: ClusterContext,
): Finding[] {
  const { name, lagEntries = 0, quotaShare = 0 } = row;
  const { report, notReady, status } = poll;
  const own = report?.findings.filter(({ member }) => member !== undefined) ?? [];
  const isSelfReported = (check: string) =>
    report !== undefined && SELF_REPORTED_CHECKS.test(check);
  const details = [
    ...notReady
      .filter((check) => !COVERED_CHECKS.test(check) && !isSelfReported(check))
      .map((check) => `not ready: ${check}`),
    ...(own.length === 0 ? unexplainedReadFailure(poll, row) : []),
    ...(status?.errors.filter((error) => !COVERED_ERRORS.test(error)) ?? []),
  ];
  const percent = Math.round(quotaShare * 100);
  const history = historyOf(poll);
  return [
    ...own,
    ...presenceFindings(poll, row),
    ...row.alarms.flatMap((alarm) => alarmFindings(alarm, poll, row, own)),
    ...details.map((detail) => diagnose("check-failed", { name, detail })),
    ...(lagEntries > LAG_ENTRIES_MAX ? [diagnose("lagging", { name, entries: lagEntries })] : []),
    ...(quotaShare > SHARE_MAX
      ? [diagnose("quota-nearly-used", { name, percent, ...history })]
      : []),
    ...resourceFindings(poll, row, context),
    ...(report?.warnings.filter((warning) => !isAboutPrefixQuota(warning)) ?? []),
  ];
}

/** Reads are expected to fail without a leader, on a learner and under an alarm. */
function unexplainedReadFailure({ notReady }: MemberPoll, { role, alarms }: MemberRow): string[] {
  const failed = notReady.find((check) => READ_CHECKS.test(check));
  const shouldServe = (role === "leader" || role === "follower") && alarms.length === 0;
  return failed !== undefined && shouldServe
    ? [`it has a leader, but its reads fail (${failed})`]
    : [];
}

function presenceFindings(poll: MemberPoll, { id, name, role }: MemberRow): Finding[] {
  const { health, member, tlsProblem, foreignMember, report } = poll;
  if (health.verdict === "unpublished") {
    return [diagnose("never-started", { ...member, name })];
  }
  if (tlsProblem !== undefined) return [diagnose("tls-rejected", { name, remedy: tlsProblem })];
  if (foreignMember !== undefined) return [diagnose("address-taken", { name, foreignMember })];
  if (health.verdict === "unreachable" && report === undefined) {
    return [diagnose("unreachable", { name, id })];
  }
  const isExplained = (report?.findings.length ?? 0) > 0;
  return role === "no leader" && !isExplained ? [diagnose("isolated", { name })] : [];
}

function alarmFindings(
  alarm: string,
  poll: MemberPoll,
  row: MemberRow,
  own: readonly Finding[],
): Finding[] {
  const { name, quotaShare = 1 } = row;
  const history = historyOf(poll);
  if (alarm === "NOSPACE" && stateShareOf(poll.metrics) > STATE_SHARE_MAX) {
    return [diagnose("key-index-full", { name, ...history })];
  }
  if (alarm === "NOSPACE") {
    if (quotaShare >= SHARE_MAX) return [diagnose("quota-exceeded", { name, ...history })];
    // If the disk is full, compaction would not help.
    if (!hasDiskSpace(poll)) return [diagnose("disk-full", { name })];
    const percent = Math.round(quotaShare * 100);
    return [diagnose("quota-exceeded", { name, percent, ...history })];
  }
  if (own.length > 0) return [];
  if (alarm === "CORRUPT") return [diagnose("corrupt-member", { name })];
  if (alarm === "TIME_TRAVEL")
    return [diagnose("rolled-back", { name, evidence: `alarm ${alarm}` })];
  return [diagnose("check-failed", { name, detail: `alarm ${alarm}` })];
}

function resourceFindings(poll: MemberPoll, row: MemberRow, context: ClusterContext): Finding[] {
  const { metrics } = poll;
  if (metrics === undefined) return [];
  const { name, fsyncSeconds = 0, clockSeconds = 0 } = row;
  const { names, present, before } = context;
  const found = capacityFindings(
    { name, ...historyOf(poll) },
    metrics,
    row.alarms.includes("NOSPACE"),
  );
  if (fsyncSeconds > FSYNC_SECONDS_MAX) {
    found.push(diagnose("slow-disk", { name, p99: secondsText(fsyncSeconds) }));
  }
  if (clockSeconds > CLOCK_SECONDS_MAX) {
    const largest = metrics.values(CLOCK_METRIC).find((value) => Math.abs(value) === clockSeconds);
    const [id = ""] = metrics.labelsWhere(CLOCK_METRIC, "To", largest ?? 0);
    const peer = names.get(id) ?? id;
    found.push(diagnose("clock-skew", { name, peer, skew: secondsText(clockSeconds) }));
  }
  for (const id of metrics.labelsWhere(ACTIVE_PEERS, "Remote", 0)) {
    const peer = names.get(id) ?? id;
    if (present.has(id)) found.push(diagnose("peer-disconnected", { name, peer }));
  }
  const used = metrics.value("os_fd_used") ?? 0;
  const limit = metrics.value("os_fd_limit") ?? Number.POSITIVE_INFINITY;
  if (used / limit > SHARE_MAX) found.push(diagnose("file-descriptors", { name, used, limit }));
  const count = (metrics.value(LATE_HEARTBEATS) ?? 0) - (before?.value(LATE_HEARTBEATS) ?? 0);
  if (before !== undefined && count > 0) found.push(diagnose("late-heartbeats", { name, count }));
  return found;
}
