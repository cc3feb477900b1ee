/** Decides whether a member that has never stored data leaves its cluster for another. Pure. */
import type { PeerCaller, PeerReport } from "#peer-api";
import { bestReport, holdsData, isRestoredAndAwaits, rowAt } from "./reports.ts";

type Provenance = Pick<PeerCaller, "incarnation" | "origin">;

interface Identity {
  readonly clusterId: bigint;
  /** Hash of the member's --initial-cluster-token. */
  readonly tokenId: string | undefined;
}

interface MemberWithoutData extends Provenance, Identity {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly memberCount: number;
}

/**
 * Whether one cluster was restored from a backup and the other began empty. Always false if both
 * have incarnation IDs, because those can be compared instead.
 */
export function isOtherOrigin(self: Provenance, { incarnation, origin }: Provenance): boolean {
  if (incarnation !== undefined && self.incarnation !== undefined) return false;
  return origin !== undefined && origin !== (self.origin ?? origin);
}

/**
 * Whether the peer has this member's cluster ID or --initial-cluster-token. Also true for an etcd
 * peer, which does not report its token.
 */
export function isRelated(self: Identity, { clusterId, tokenIds }: PeerReport): boolean {
  if (clusterId === self.clusterId || tokenIds === undefined) return true;
  return self.tokenId !== undefined && tokenIds.includes(self.tokenId);
}

/** The report of a peer in the cluster to join. Undefined if the member stays where it is. */
export function clusterToRejoin(
  self: MemberWithoutData,
  reports: readonly PeerReport[],
): PeerReport | undefined {
  const { id, clusterId, incarnation, origin, peerUrls } = self;
  const awaits = (one: PeerReport): boolean =>
    one.origin === "restored" && isRelated(self, one) && isRestoredAndAwaits(one, peerUrls);
  const restored = origin === "empty" ? bestReport(reports.filter(awaits)) : undefined;
  if (restored !== undefined) return restored;
  const report = bestReport(reports.filter((one) => one.clusterId === clusterId));
  if (report?.isLeader !== true) return undefined;
  // Do not leave a restored cluster for a cluster that began empty. This member is only waiting to
  // receive the restored data.
  if (origin === "restored" && report.origin === "empty") return undefined;
  // A member that is listed under its own ID and has no incarnation ID yet only has to catch up.
  const canCatchUp = incarnation === undefined && !isOtherOrigin(self, report);
  if (canCatchUp && rowAt(report, peerUrls)?.id === id) return undefined;
  // If two empty clusters list each other's members, the one with fewer members joins the other.
  const isLarger = report.members.length > self.memberCount;
  return holdsData(report) || incarnation === undefined || isLarger ? report : undefined;
}
