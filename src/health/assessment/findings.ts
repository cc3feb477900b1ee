/** Collects the findings that hosts report, and adds findings from comparing their reports. */
import { ctlLine, NEARLY_USED_SHARE, PRIORITY_DEFAULT, secondsText } from "#base";
import {
  diagnose,
  type Finding,
  type IncarnationSide,
  relationsOf,
  type AbsentHostFacts,
} from "#runbook";
import type { Host } from "./hosts.ts";
import { isSeenByMembers, type MemberRow, nameOf, placeOf } from "./member-row.ts";
import type { Absence, ClusterReport, ReportedMember, ReportedStandby } from "./cluster-report.ts";

/** The largest tolerated clock difference. It matches the alert in docs/operating/monitoring.md. */
const CLOCK_SECONDS_MAX = 1;
/**
 * How many log entries a member may be behind before it is reported as lagging. Members report at
 * slightly different times, so even a healthy member can appear to be behind.
 */
const LAG_ENTRIES_MAX = 1_000;
/**
 * The largest tolerated replica lag. It is longer than an election takes, because every replica
 * lags during an election.
 */
const REPLICA_LAG_SECONDS_MAX = 10;
const SILENCE = /(ECONNREFUSED|ECONNRESET|ETIMEDOUT|did not respond in time)$/;

/** Returns the findings that come from comparing the members' leader priorities and client URLs. */
export function clusterFindings(
  clusterReport: ClusterReport,
  rows: readonly MemberRow[],
): Finding[] {
  return [...ignoredPriorities(clusterReport, rows), ...sharedClientUrls(clusterReport)];
}

/**
 * The cluster-wide findings, without duplicates. If several members report the same problem, keeps
 * the finding of the member with the highest revision.
 */
export function reportedOnce({ members }: ClusterReport): Finding[] {
  const revisionOf = ({ report }: ReportedMember): number => report?.member?.status?.revision ?? 0;
  const all = members
    .toSorted((a, b) => revisionOf(b) - revisionOf(a))
    .flatMap(({ report }) => [...(report?.faults ?? []), ...(report?.findings ?? [])])
    .filter(({ member }) => member === undefined);
  return [...Map.groupBy(all, subjectOf).values()].flatMap((same) => same.slice(0, 1));
}

/**
 * Returns a key that is equal for duplicates of a finding. It combines the finding's code with the
 * two conflicting incarnations, or the quota, or else the problem text.
 */
function subjectOf({ state, problem, parameters }: Finding): string {
  const { ours, theirs, quota = problem } = parameters ?? {};
  const sides = [ours, theirs] as (IncarnationSide | undefined)[];
  const incarnations = sides.map((side) => side?.incarnation ?? "").sort();
  return JSON.stringify([state, ours === undefined ? quota : incarnations]);
}

function sharedClientUrls({ members }: ClusterReport): Finding[] {
  const urls = new Set(members.flatMap(({ clientUrls }) => clientUrls));
  return [...urls].flatMap((url) => {
    const sharing = members.filter(({ clientUrls }) => clientUrls.includes(url));
    const facts = { name: "", place: placeOf({ members }), url, members: sharing.map(nameOf) };
    // Members may share a Unix socket URL, because it refers to a different socket on each host.
    return sharing.length < 2 || url.startsWith("unix") ? [] : diagnose("client-url-shared", facts);
  });
}

/** Reports a leader that does not support priorities while a follower has a raised priority. */
function ignoredPriorities({ members }: ClusterReport, rows: readonly MemberRow[]): Finding[] {
  const leader = rows.find(({ role }) => role === "leader");
  if (leader === undefined || leader.leaderPriority !== undefined) return [];
  const [best] = rows
    .filter(
      ({ role, leaderPriority = 0 }) => role === "follower" && leaderPriority > PRIORITY_DEFAULT,
    )
    .sort((a, b) => (b.leaderPriority ?? 0) - (a.leaderPriority ?? 0));
  if (best === undefined) return [];
  const url = members.find(({ id }) => id === leader.id)?.clientUrls.join() ?? "";
  return [diagnose("leader-ignores-priorities", { name: leader.name, preferred: best.id, url })];
}

/**
 * If the leader runs etcd, replaces a fault that only a Holdfast leader can repair with
 * "leader-cannot-repair". An etcd leader is recognized by reporting no leader priority. The faulty
 * member cannot detect this case itself.
 */
function underEtcd(
  fault: Finding,
  member: ReportedMember,
  { members }: ClusterReport,
  rows: readonly MemberRow[],
): Finding {
  const leader = rows.find(({ role }) => role === "leader");
  if (leader === undefined || leader.leaderPriority !== undefined) return fault;
  if (!relationsOf(fault).needsLeader) return fault;
  const successor = rows.find(
    ({ role, leaderPriority }, at) =>
      role === "follower" &&
      leaderPriority !== undefined &&
      members[at]?.report?.faults.length === 0,
  );
  return diagnose("leader-cannot-repair", {
    name: nameOf(member),
    id: member.id,
    place: member.report?.place,
    leader: leader.name,
    url: members.find(({ id }) => id === leader.id)?.clientUrls.join() ?? "",
    successor: successor?.id,
  });
}

/** The findings about each member, then about each standby. */
export function hostFindings(
  clusterReport: ClusterReport,
  rows: readonly MemberRow[],
  hosts: readonly Host[],
  situation: AbsentHostFacts,
): Finding[] {
  const isOwn = ({ member }: Finding): boolean => member !== undefined;
  const situationOf = (at: number): AbsentHostFacts => ({
    ...situation,
    work: situation.isFrozen ? undefined : hosts[at]?.work,
  });
  const settled = clusterReport.members.filter((_, at) => hosts[at]?.work === undefined);
  const ofMembers = clusterReport.members.flatMap((member, at) => {
    const row = rows[at] as MemberRow;
    return [
      ...(member.report?.faults.filter(isOwn) ?? []).map((fault) =>
        underEtcd(fault, member, clusterReport, rows),
      ),
      ...presenceFindings(clusterReport, member, row, situationOf(at)),
      ...progressFindings(member, row),
      ...(settled.includes(member) ? linkFindings(settled, member) : []),
      ...addressFindings(member),
      ...(member.report?.findings.filter(isOwn) ?? []),
    ].map((finding) => unambiguous(finding, member, hosts));
  });
  return [
    ...ofMembers,
    ...clusterReport.standbys.flatMap((one, at) =>
      standbyFindings(clusterReport, one, situationOf(rows.length + at)).map((finding) =>
        unambiguous(finding, one, hosts),
      ),
    ),
  ];
}

/**
 * Rewrites the `fleet drain` command in a finding's advice to use the host's peer URL, if another
 * host has the same name. That can happen after a host is rebuilt.
 */
function unambiguous(
  finding: Finding,
  { name, peerUrls: [url] = [] }: Pick<ReportedStandby, "name" | "peerUrls">,
  hosts: readonly Host[],
): Finding {
  if (url === undefined || hosts.filter((host) => host.name === name).length < 2) return finding;
  const byUrl = (text: string): string =>
    text.replace(ctlLine("fleet drain", [name]), () => ctlLine("fleet drain", [url]));
  const { action, commands } = finding;
  return { ...finding, action: byUrl(action), ...(commands && { commands: commands.map(byUrl) }) };
}

function presenceFindings(
  clusterReport: ClusterReport,
  member: ReportedMember,
  row: MemberRow,
  situation: AbsentHostFacts,
): Finding[] {
  const { id, name, role } = row;
  const { report, absence, peerUrls, isLearner } = member;
  if (role === "unstarted")
    return [
      diagnose("never-started", {
        name,
        id,
        peerUrls,
        isLearner,
        place: placeOf(clusterReport),
        ...situation,
        ...causeIn(absence),
      }),
    ];
  if (role === "silent") {
    if (absence?.kind === "foreign") {
      return [diagnose("address-taken", { name, foreignMember: absence.text })];
    }
    const { state, note } = absence?.idle ?? {};
    const host = state === undefined || state === "empty" ? state : "stopped";
    const place = placeOf(clusterReport);
    const facts = { name, id, place, ...situation, host, note, ...causeIn(absence) } as const;
    if (member.isReplica === true) return [diagnose("replica-unreachable", facts)];
    return [
      diagnose("unreachable", {
        ...facts,
        isSeenByMembers: isSeenByMembers(clusterReport, member),
      }),
    ];
  }
  const found = report === undefined || report.isPartial === true ? unchecked(name, absence) : [];
  if (report === undefined || report.faults.length > 0) return found;
  const isCutOff = role === "replica" && report.member?.status?.leader === undefined;
  if (role === "no leader" || isCutOff)
    return [diagnose("isolated", { name, work: situation.work }), ...found];
  if (situation.work === "join")
    return [
      diagnose("check-failed", { name, detail: "it is joining the cluster", isJoining: true }),
      ...found,
    ];
  // Report failing reads, except on a learner or during an alarm, where they are expected.
  const stall = row.isStalled && "it does not apply committed writes";
  const failure = report.member?.failure ?? stall;
  if (failure === undefined || role === "learner" || clusterReport.alarms.length > 0) return found;
  if (situation.work !== undefined) return found;
  const detail = `it has a leader, but its reads fail (${failure})`;
  const isStalledVoter = row.isStalled === true && !isLearner;
  return [
    diagnose("check-failed", { name, detail, ...(isStalledVoter && { isStalledVoter }) }),
    ...found,
  ];
}

/** The error of the request to a host, if it says more than that the host does not respond. */
function causeIn(absence: Absence | undefined): { cause?: string } {
  if (absence === undefined || absence.idle !== undefined || SILENCE.test(absence.text)) return {};
  return absence.kind === "old" ? {} : { cause: absenceText(absence) };
}

function absenceText({ kind, text }: Absence): string {
  return kind === "foreign" ? `${text} responds at its address` : text;
}

/** The findings for a host that is running but has provided no health report. */
function unchecked(name: string, absence: Absence | undefined): Finding[] {
  const { kind, text = "it cannot be reached from here, but other members reach it" } =
    absence ?? {};
  // The client that checks health reports its own TLS failures separately.
  if (kind === "tls") return [];
  if (kind === "old") return [diagnose("partly-checked", { name, release: text })];
  return [diagnose("report-missing", { name, cause: text, isGrpcOnly: absence?.isGrpcOnly })];
}

function progressFindings({ report }: ReportedMember, row: MemberRow): Finding[] {
  const { name, role, lagEntries: entries = 0, lagSeconds: seconds = 0, quotaShare = 0 } = row;
  const status = report?.member?.status;
  const { revision = 0, isCompacted = false, historyPercent, compactsForSpace } = status ?? {};
  const history = { revision, isCompacted, historyPercent, compactsForSpace };
  const percent = Math.round(quotaShare * 100);
  const use = { name, place: report?.place, percent, ...history };
  // A replica does not enforce its own storage quota, so only its lag is checked.
  if (role === "replica") {
    return seconds > REPLICA_LAG_SECONDS_MAX
      ? [diagnose("replica-lagging", { name, seconds })]
      : [];
  }
  return [
    ...(entries > LAG_ENTRIES_MAX ? [diagnose("lagging", { name, entries })] : []),
    ...(quotaShare > NEARLY_USED_SHARE ? [diagnose("quota-nearly-used", use)] : []),
  ];
}

function linkFindings(members: readonly ReportedMember[], member: ReportedMember): Finding[] {
  const name = nameOf(member);
  const links = (member.report?.member?.links ?? []).flatMap((link) => {
    const other = members.find(({ id }) => id === link.id);
    return other === undefined ? [] : { ...link, other, skew: Math.abs(link.clockSeconds ?? 0) };
  });
  const skewed = links
    .filter(({ skew }) => skew > CLOCK_SECONDS_MAX)
    .sort((a, b) => b.skew - a.skew)
    .slice(0, 1);
  // Skip members that are down or of another incarnation: they are reported separately.
  const isConnectable = ({ report }: ReportedMember): boolean =>
    report?.member?.status !== undefined && report.faults.every((one) => one.member !== undefined);
  return [
    ...skewed.map(({ other, skew }) =>
      diagnose("clock-skew", { name, peer: nameOf(other), skew: secondsText(skew) }),
    ),
    ...links
      .filter(({ isConnected, other }) => !isConnected && isConnectable(other))
      .map(({ other }) => diagnose("peer-disconnected", { name, peer: nameOf(other) })),
  ];
}

function addressFindings(member: ReportedMember): Finding[] {
  const { id, report, absence } = member;
  const listed = member.peerUrls.toSorted().join();
  const advertised = report?.member?.peerUrls?.toSorted().join() ?? listed;
  if (advertised === listed || report?.member?.id !== id) return [];
  const facts = { id, advertised, listed, isListWrong: absence !== undefined };
  return [diagnose("peer-url-differs", { name: nameOf(member), ...facts })];
}

function standbyFindings(
  clusterReport: ClusterReport,
  standby: ReportedStandby,
  situation: AbsentHostFacts,
): Finding[] {
  const { name, report, absence, skew: { peer = "", seconds = 0 } = {} } = standby;
  if (report !== undefined) {
    const skew = diagnose("clock-skew", { name, peer, skew: secondsText(seconds) });
    return [...report.findings, ...(seconds > CLOCK_SECONDS_MAX ? [skew] : [])];
  }
  if (absence?.kind === "old" || absence?.kind === "unreadable") return unchecked(name, absence);
  const cause = absence === undefined ? "no report" : absenceText(absence);
  const { wasVoter } = standby;
  return [
    diagnose("standby-missing", {
      name,
      place: placeOf(clusterReport),
      cause,
      wasVoter,
      ...situation,
    }),
  ];
}
