/**
 * Decides how a member with an empty data directory starts. Its flags describe its first start, and
 * may be long out of date. So a running cluster that lists the member's peer URLs overrides the
 * flags, unless the member's --initial-cluster-token specifies another cluster.
 */
import type { PeerMember, PeerReport } from "#peer-api";
import { bestReport, hasServed, holdsData, isRestoredAndAwaits, joinAs, rowAt } from "./reports.ts";
import type { JoinMode } from "./start-mode.ts";

export interface EmptyMember {
  readonly peerUrls: readonly string[];
  /** The IDs derived from the member's flags; undefined with --initial-cluster-state=existing. */
  readonly bootstrap:
    | { readonly clusterId: bigint; readonly id: bigint; readonly tokenId: string }
    | undefined;
}

export interface EmptyStartFacts extends Pick<EmptyMember, "bootstrap"> {
  /** The reports of running clusters that share an ID, a peer URL or a name with the flags. */
  readonly related: readonly PeerReport[];
}

export type EmptyStart =
  /** No running cluster overrides the flags, so the member bootstraps or joins as configured. */
  | { readonly kind: "configured" }
  | JoinMode
  /** The member's cluster is running, and an operator has removed the member from it. */
  | { readonly kind: "removed"; readonly report: PeerReport }
  /**
   * The member must not bootstrap, because a restored cluster with another cluster token lists it.
   */
  | { readonly kind: "awaited"; readonly report: PeerReport }
  /** A listed peer runs a recovered or restored cluster, which does not have this member yet. */
  | { readonly kind: "succeeded"; readonly report: PeerReport }
  /**
   * The member has run before and lost its data. Its peers run etcd, which cannot replace a member
   * automatically.
   */
  | { readonly kind: "bootstrapped"; readonly row: PeerMember };

const CONFIGURED = { kind: "configured" } as const;

export function decideEmptyStart(reports: readonly PeerReport[], self: EmptyMember): EmptyStart {
  const { peerUrls, bootstrap } = self;
  const isOwnCluster = ({ clusterId }: PeerReport): boolean => clusterId === bootstrap?.clusterId;
  const awaits = (report: PeerReport): boolean => isRestoredAndAwaits(report, peerUrls);
  const isRelevant = (report: PeerReport): boolean => {
    const row = rowAt(report, peerUrls);
    if (bootstrap === undefined || isOwnCluster(report) || row?.id === bootstrap.id) return true;
    // The peer's IDs differ from the IDs derived from this member's flags, as after a restore with
    // other flags. Such a peer is relevant only if it runs Holdfast and lists this member's URL.
    if (row === undefined || !report.isHoldfast) return false;
    const isStarted = report.leader !== 0n || holdsData(report);
    return isStarted && report.tokenIds?.includes(bootstrap.tokenId) === true;
  };
  const relevant = reports.filter(isRelevant);
  const restored = bestReport(reports.filter(awaits));
  // If a peer was restored, ignore empty peers: they may have bootstrapped and elected a leader.
  const report = bestReport(restored === undefined ? relevant : relevant.filter(holdsData));
  if (report === undefined && restored !== undefined) return { kind: "awaited", report: restored };
  // Prefer a recovered cluster to empty peers, which may be lost hosts that bootstrapped again.
  const beside = relevant.some(holdsData) ? CONFIGURED : besideSuccessor(reports, self);
  if (report === undefined || beside !== CONFIGURED) return beside;
  const row = rowAt(report, peerUrls);
  if (row === undefined) {
    // Trust only a leader with no replacement in progress: a follower's member list may be stale,
    // and a member is briefly unlisted while being replaced.
    const isRemoved = isOwnCluster(report) && report.isLeader && report.replacing.length === 0;
    return isRemoved ? { kind: "removed", report } : CONFIGURED;
  }
  const join = joinAs(report, row);
  if (hasServed(row)) {
    if (reports.some(({ isHoldfast }) => isHoldfast)) return join;
    return bootstrap === undefined ? CONFIGURED : { kind: "bootstrapped", row };
  }
  // Join the restored cluster directly. Following the flags would bootstrap a second cluster, or
  // ask the restored one for a cluster version that it has not decided yet.
  if (awaits(report) && (bootstrap !== undefined || report.incarnation === undefined)) return join;
  const isFirstStart = bootstrap === undefined || row.id === bootstrap.id;
  return isFirstStart && join.replaces === undefined ? CONFIGURED : join;
}

/**
 * Decides how to start if a peer runs a recovered cluster, which has new IDs. Without this check,
 * lost hosts that return empty with their old flags would bootstrap a second cluster at the old
 * addresses, with no data and no users.
 */
function besideSuccessor(reports: readonly PeerReport[], { peerUrls }: EmptyMember): EmptyStart {
  const report = bestReport(reports.filter((one) => one.parent !== undefined && holdsData(one)));
  if (report === undefined) return CONFIGURED;
  const row = rowAt(report, peerUrls);
  if (row === undefined) return { kind: "succeeded", report };
  return hasServed(row) ? CONFIGURED : joinAs(report, row);
}
