/** Helpers for reading the peer reports that a starting member uses to find its cluster. Pure. */
import { sharesUrl } from "#base";
import { isSuccessor } from "#alarm";
import type { Rejoin } from "#datadir";
import { parseLineage, type Permit, type LineagePosition } from "#lineage";
import type { PeerMember, PeerReport } from "#peer-api";
import { quorumSize } from "#quorum";
import type { JoinMode } from "./start-mode.ts";

/**
 * The report whose member list is most likely current: that of a leader, or else that of the member
 * with the newest data.
 */
export function bestReport(reports: readonly PeerReport[]): PeerReport | undefined {
  const revision = ({ data }: PeerReport): number => data?.revision ?? 0;
  return reports.toSorted(
    (a, b) =>
      Number(b.isLeader) - Number(a.isLeader) ||
      Number(b.incarnation !== undefined) - Number(a.incarnation !== undefined) ||
      revision(b) - revision(a),
  )[0];
}

/** Whether the reporting members, all of one cluster, are a quorum of its voters. */
export function areQuorum(reports: readonly PeerReport[]): boolean {
  const voters = bestReport(reports)?.members.filter(({ isLearner }) => !isLearner) ?? [];
  const running = voters.filter((voter) => reports.some(({ id }) => id === voter.id));
  return voters.length > 0 && running.length >= quorumSize(voters.length);
}

export function progressOf({ lineage, data }: PeerReport): LineagePosition {
  return { lineage: parseLineage(lineage), revision: data?.revision ?? 0 };
}

export function rowAt(report: PeerReport, urls: readonly string[]): PeerMember | undefined {
  return report.members.find(({ peerUrls }) => sharesUrl(peerUrls, urls));
}

/** Whether the member has ever taken part in Raft. It publishes its client URLs only then. */
export function hasServed({ clientUrls }: PeerMember): boolean {
  return clientUrls.length > 0;
}

export function holdsData({ holdsData, data }: PeerReport): boolean {
  return holdsData ?? (data?.revision ?? 0) > 1;
}

/** Whether the reporting peer was restored from a backup and lists `urls` as not yet started. */
export function isRestoredAndAwaits(report: PeerReport, urls: readonly string[]): boolean {
  const row = rowAt(report, urls);
  if (row === undefined || hasServed(row) || !holdsData(report)) return false;
  // The origin may be unknown. Data in a cluster where no member has served implies a restore.
  return report.origin === "restored" || !report.members.some(hasServed);
}

/**
 * Returns how a member without data joins the cluster as the listed member `row`. If `row` has
 * served before, its votes and acknowledgements were lost with the data. The member must then not
 * continue under that ID, and asks to be replaced.
 */
export function joinAs(report: PeerReport, row: PeerMember): JoinMode {
  const { clusterId, members, replacing, origin } = report;
  const join = { kind: "join", clusterId, id: row.id, members, ...(origin && { origin }) } as const;
  if (hasServed(row)) return { ...join, recovery: "replace" };
  const replaces = row.isLearner ? replacing.find((id) => isSuccessor(row.id, id)) : undefined;
  return replaces === undefined ? join : { ...join, replaces };
}

/** Builds the record that makes the next start move the data aside (under `label`) and rejoin. */
export function rejoinNote(mode: JoinMode, label: string): Rejoin {
  const { clusterId, id, recovery, replaces, origin } = mode;
  const members = mode.members.map((row) =>
    row.id === id && row.isLearner && replaces === undefined ? { ...row, staysLearner: true } : row,
  );
  const note = { stage: "moving", label, clusterId, oldId: replaces ?? id, id, members } as const;
  return { ...note, ...(recovery && { recovery }), ...(origin && { origin }) };
}

export interface RejoinPlan {
  readonly note: Rejoin;
  readonly permit: Permit;
}
