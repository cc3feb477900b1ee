/**
 * Plans how a host with unusable old data rejoins its cluster, as the member that the cluster now
 * lists at the host's address. Pure.
 */
import { asideLabel, type KnownPeers } from "#datadir";
import { type Lineage, permitToDiscard } from "#lineage";
import type { PeerReport } from "#peer-api";
import {
  bestReport,
  hasServed,
  joinAs,
  progressOf,
  rejoinNote,
  type RejoinPlan,
  rowAt,
} from "./reports.ts";

interface Removed extends Pick<PeerReport, "id" | "clusterId" | "incarnation"> {
  readonly peerUrls: readonly string[];
  readonly lineage: Lineage | undefined;
}

/**
 * Plans the rejoin of a member that was removed and then added again. Returns undefined if the
 * cluster lists no new member at this member's peer URL, or lacks one of this member's writes.
 */
export function planNewRegistration(
  self: Removed,
  reports: readonly PeerReport[],
  wallMs: number,
): RejoinPlan | undefined {
  const isOwn = ({ clusterId, incarnation = self.incarnation }: PeerReport): boolean =>
    clusterId === self.clusterId && incarnation === (self.incarnation ?? incarnation);
  const report = bestReport(reports.filter(isOwn));
  const row = report && rowAt(report, self.peerUrls);
  if (report === undefined || row === undefined) return undefined;
  if (row.id === self.id) return undefined;
  // If the listed member has run before, it must be replaced, which an etcd cluster cannot do.
  if (hasServed(row) && !report.isHoldfast) return undefined;
  // etcd reports no lineage. In that case, the membership change alone justifies the rejoin.
  const permit = permitToDiscard(self.lineage, progressOf(report).lineage, "allow");
  const note = rejoinNote(joinAs(report, row), asideLabel(wallMs, "added-again"));
  return permit && { note, permit };
}

export interface Mismatch {
  readonly known: KnownPeers;
  readonly owner: { readonly nodeId: bigint; readonly clusterId: bigint };
  /** The writes in the store. */
  readonly lineage: Lineage;
}

export interface ForeignWalFacts extends Mismatch {
  readonly kind: "wal-foreign";
  readonly cause: Error;
  readonly walWrites: Lineage | undefined;
  readonly peerUrls: readonly string[];
  readonly wallMs: number;
  readonly reports: readonly PeerReport[];
}

/**
 * Plans a rejoin when the store and the WAL belong to different members, as after the host once ran
 * with one of its two volumes unmounted. The leader must have the writes of both.
 */
export function planRejoin(facts: ForeignWalFacts): RejoinPlan | undefined {
  const { known, owner, lineage, walWrites, peerUrls, wallMs, reports } = facts;
  const leader = reports.find((one) => one.isLeader && one.clusterId === known.clusterId);
  const row = leader && rowAt(leader, peerUrls);
  if (leader === undefined || row === undefined || owner.clusterId !== known.clusterId)
    return undefined;
  const isOfPeer = leader.members.some(
    (other) => other !== row && (other.id === owner.nodeId || other.id === known.id),
  );
  const theirs = progressOf(leader).lineage;
  const permit = permitToDiscard(lineage, theirs, "refuse");
  if (isOfPeer || permitToDiscard(walWrites, theirs, "refuse")?.losesWrites !== false)
    return undefined;
  const note = rejoinNote(joinAs(leader, row), asideLabel(wallMs, "added-again"));
  return permit && { note, permit };
}
