/** Merges the responses of all endpoints and members into one cluster report. Pure. */
import type { Absence, ClusterReport, ReportedMember, ReportedStandby } from "#assessment";
import { diagnose, type Finding } from "#runbook";
import type { MemberAlarm, ClusterReportPage } from "./answers.ts";
import { differentClusters, type EndpointCluster } from "./endpoint-clusters.ts";
import type { MemberPoll } from "./member-poll.ts";

/**
 * An endpoint that is not any member's advertised client URL. It may belong to a standby, or be a
 * local port that is forwarded to a member.
 */
export interface OtherEndpoint {
  readonly url: string;
  readonly clusterReport: ClusterReportPage | undefined;
  /**
   * The faults that the endpoint reports about itself. A clone of a member appears in no peer's
   * report, so this is the only way to detect it.
   */
  readonly faults: readonly Finding[];
  /** Without a cluster report: a removed member responds there, or a server that never answers. */
  readonly stray?: "removed" | "hung" | undefined;
}

export interface Answers {
  readonly polls: readonly MemberPoll[];
  readonly others: readonly OtherEndpoint[];
  /** The cluster reports from `polls` and `others` that describe this cluster. */
  readonly clusterReports: readonly ClusterReportPage[];
  readonly clusters: readonly EndpointCluster[];
  readonly alarms: readonly MemberAlarm[] | undefined;
  /** The client URLs that the caller should be able to reach. */
  readonly expected: readonly string[];
  /** The standbys that are running, but whose client URL the caller could not connect to. */
  readonly closedStandbys: readonly { name: string; url: string; absence: Absence }[];
}

export function mergeAnswers(answers: Answers): ClusterReport {
  const { polls, others, alarms, expected } = answers;
  const all = answers.clusterReports.toSorted((a, b) => reportsIn(b) - reportsIn(a));
  // Prefer reports from members with a leader. The others may have an outdated member list.
  const current = all.some(hasLeader) ? all.filter(hasLeader) : all;
  const isListed = ({ collector }: ClusterReportPage) =>
    polls.some(({ member }) => member.id.toString(16) === collector);
  const clusterReports = all.filter(
    (clusterReport) => current.includes(clusterReport) || isListed(clusterReport),
  );
  const removed = all.filter((clusterReport) => !clusterReports.includes(clusterReport));
  const members = polls.map((poll) => mergedMember(poll, polls, clusterReports));
  const standbys = mergedStandbys(current, clusterReports);
  const areAllFound = [...members, ...standbys].every(({ report }) => report !== undefined);
  return {
    members,
    standbys,
    alarms: alarms?.map(alarmRow) ?? clusterReports[0]?.alarms ?? [],
    findings: [
      ...splitFindings(answers, members),
      ...(clusterReports[0]?.findings ?? []),
      ...others.flatMap((other) => endpointFindings(other, removed, areAllFound)),
      ...polls.flatMap((poll, at) => reachFindings(poll, members[at] as ReportedMember, expected)),
      ...answers.closedStandbys.map(({ name, url, absence }) =>
        absence.kind === "tls"
          ? diagnose("tls-rejected", { name, remedy: absence.text })
          : diagnose("endpoint-unreachable", { name, url, cause: absence.text }),
      ),
    ],
  };
}

/**
 * Detects a fleet that has split into two clusters, as after a recovery during a network partition:
 * a cluster with another ID lists one of this cluster's members. Returns a description of each
 * side, or an empty list if there is no split to report.
 */
function sidesOfSplit({ polls, others, clusterReports: [ours] }: Answers): string[] {
  if (ours === undefined) return [];
  const isShared = ({ name, peerUrls }: ReportedMember): boolean =>
    ours.members.some((one) => one.name === name && one.peerUrls.join() === peerUrls.join());
  const theirs = [
    ...polls.map((poll) => poll.foreignReport),
    ...others.map((one) => one.clusterReport),
  ]
    .flatMap((clusterReport) => clusterReport ?? [])
    .find(({ clusterId, members }) => clusterId !== ours.clusterId && members.some(isShared));
  if (theirs === undefined) return [];
  const running = ({ members }: ClusterReportPage) => members.filter(({ report }) => report?.agent);
  const [near, far] = [running(ours), running(theirs)];
  // Do not report the split if the two sides' agents reach each other: they compare their lineages
  // and report the fork themselves.
  const areLinked = near.some(({ report }) =>
    far.some(({ name }) => report?.agent?.reaches.includes(name)),
  );
  if (areLinked || near.length === 0 || far.length === 0) return [];
  return [ours, theirs].map((side) => {
    const names = running(side).map(({ name }) => name);
    return `${names.sort().join(", ")} (cluster ${side.clusterId})`;
  });
}

function splitFindings(answers: Answers, members: readonly ReportedMember[]): Finding[] {
  const { polls, clusters } = answers;
  const faults = members.flatMap(({ report }) => report?.faults ?? []);
  if (faults.some(({ state }) => state === "incarnation-conflict")) return [];
  // Use a conflict that another cluster reports at a member's address. After a recovery, only the
  // recovered member reports the conflict; the old members do not.
  const [conflict] = polls.flatMap((poll) => poll.conflicts ?? []);
  if (conflict !== undefined) return [conflict];
  const sides = sidesOfSplit(answers);
  if (sides.length > 0)
    return [diagnose("different-clusters", { name: "", clusters: sides, isOneFleet: true })];
  const split = differentClusters(clusters);
  return split.length > 0 ? [diagnose("different-clusters", { name: "", clusters: split })] : [];
}

function endpointFindings(
  { url, clusterReport, faults, stray }: OtherEndpoint,
  removed: readonly ClusterReportPage[],
  areAllFound: boolean,
): Finding[] {
  // A hung endpoint may also lead to a silent host of the cluster, which has its own finding.
  if (stray === "removed" || (stray === "hung" && areAllFound))
    return [diagnose("endpoint-removed", { name: "", url, hosts: [], isHung: stray === "hung" })];
  const duplicates = faults.filter(({ state }) => state === "duplicate-member");
  if (clusterReport === undefined || clusterReport.isRelayed || !removed.includes(clusterReport))
    return duplicates;
  const hosts = clusterReport.members
    .filter(({ id }) => id === clusterReport.collector)
    .map(({ name }) => name);
  return [diagnose("endpoint-removed", { name: "", url, hosts }), ...duplicates];
}

export function hasLeader({ collector, members }: ClusterReportPage): boolean {
  return members.find(({ id }) => id === collector)?.report?.member?.status?.leader !== undefined;
}

function reportsIn({ members, standbys }: ClusterReport): number {
  return [...members, ...standbys].filter(({ report }) => report !== undefined).length;
}

function alarmRow(row: MemberAlarm): ClusterReport["alarms"][number] {
  return { ...row, memberId: row.memberId.toString(16), alarm: row.alarm.toUpperCase() };
}

/**
 * Merges all information about one member. Prefers its own report to a fallback report, and prefers
 * the peers' explanation for a missing report to the caller's explanation.
 */
function mergedMember(
  { member, report: direct, absence: seen, details }: MemberPoll,
  polls: readonly MemberPoll[],
  clusterReports: readonly ClusterReportPage[],
): ReportedMember {
  const id = member.id.toString(16);
  const rows = clusterReports.flatMap(({ members }) => members.filter((row) => row.id === id));
  const passedOn = rows.find((row) => row.report !== undefined)?.report;
  const report = direct?.isPartial === true ? (passedOn ?? direct) : (direct ?? passedOn);
  const isReachedByPeer = clusterReports.some(
    ({ collector, members }) =>
      collector !== id && members.some((row) => row.id === id && row.report !== undefined),
  );
  const absences = isReachedByPeer ? [] : rows.flatMap(({ absence }) => absence ?? []);
  const ofPeers = absences.find(({ kind }) => kind !== "silent") ?? absences[0];
  const isForeign = seen?.kind === "foreign" && ofPeers !== undefined;
  const isWhole = report !== undefined && report.isPartial !== true;
  const fromCaller = seen?.kind === "silent" ? undefined : seen;
  const zones = [details, ...polls.map((poll) => poll.details)].map((one) => one?.zones);
  return {
    ...member,
    id,
    ...(rows.some(({ isReplica }) => isReplica === true) && { isReplica: true }),
    zone: [...rows.map((row) => row.zone), ...zones.map((one) => one?.get(member.id))].find(
      Boolean,
    ),
    report,
    absence: isForeign ? seen : (ofPeers ?? (isWhole ? undefined : fromCaller)),
  };
}

/**
 * Takes the list of standbys from the `current` cluster reports. Takes their health from `all`,
 * because a standby may be reachable only from a member behind a partition.
 */
function mergedStandbys(
  current: readonly ClusterReport[],
  all: readonly ClusterReport[],
): ReportedStandby[] {
  const reported = all.flatMap(({ standbys }) => standbys).filter(({ report }) => report);
  const byName = Map.groupBy(
    current.flatMap(({ standbys }) => standbys),
    ({ name }) => name,
  );
  return [...byName].flatMap(
    ([name, rows]) => reported.find((one) => one.name === name) ?? rows.slice(0, 1),
  );
}

/**
 * Findings about the caller's connection to a member's client URL, as opposed to the member's
 * health.
 */
function reachFindings(
  { member, health, absence, clusterReport }: MemberPoll,
  { report }: ReportedMember,
  expected: readonly string[],
): Finding[] {
  const name = member.name;
  if (absence?.kind === "tls") return [diagnose("tls-rejected", { name, remedy: absence.text })];
  // Skip a member without a report, because the assessment already has a finding for it.
  if (report === undefined || health.verdict !== "unreachable") return [];
  const url = member.clientUrls.find((one) => expected.includes(one));
  // If the URL returned a cluster report, another host responded there. That is reported elsewhere.
  if (url === undefined || clusterReport !== undefined) return [];
  return absence?.kind === "foreign"
    ? [diagnose("address-taken", { name, foreignMember: absence.text })]
    : [diagnose("endpoint-unreachable", { name, url, cause: absence?.text })];
}
