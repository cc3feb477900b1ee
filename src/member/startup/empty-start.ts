/**
 * Decides how a member with an empty data directory starts. Its flags say how it was first started,
 * which may be long ago; a running cluster that knows its peer URLs takes precedence over them.
 */
import type { PeerMember, PeerReport } from "../../io/index.ts";
import { bestReport, hasServed, joinAs, rowAt } from "./discovery.ts";
import type { JoinMode } from "./start-mode.ts";

export interface EmptyMember {
  readonly peerUrls: readonly string[];
  /** The ids that its flags would bootstrap; undefined with --initial-cluster-state=existing. */
  readonly bootstrap: { readonly clusterId: bigint; readonly id: bigint } | undefined;
}

export type EmptyStart =
  /** No cluster knows better: it bootstraps or joins as its flags say. */
  | { readonly kind: "configured" }
  | JoinMode
  /** Its cluster runs, and an operator has removed it. */
  | { readonly kind: "removed"; readonly report: PeerReport }
  /** Its cluster consists of etcd members, which cannot replace a member by themselves. */
  | { readonly kind: "bootstrapped"; readonly row: PeerMember };

const CONFIGURED = { kind: "configured" } as const;

export function decideEmptyStart(reports: readonly PeerReport[], self: EmptyMember): EmptyStart {
  const { peerUrls, bootstrap } = self;
  const isOwnCluster = ({ clusterId }: PeerReport): boolean => clusterId === bootstrap?.clusterId;
  // Other ids with a leader: the cluster was restored since, with another token or member list.
  const isRelevant = (report: PeerReport): boolean => {
    const row = rowAt(report, peerUrls);
    if (bootstrap === undefined || isOwnCluster(report) || row?.id === bootstrap.id) return true;
    return row !== undefined && report.leader !== 0n && report.isHoldfast;
  };
  const report = bestReport(reports.filter(isRelevant));
  if (report === undefined) return CONFIGURED;
  const row = rowAt(report, peerUrls);
  if (row === undefined) {
    // A list without a leader may be stale, and one is missing from it while it is being replaced.
    const isRemoved = isOwnCluster(report) && report.isLeader && report.replacing.length === 0;
    return isRemoved ? { kind: "removed", report } : CONFIGURED;
  }
  const join = joinAs(report, row);
  if (hasServed(row)) {
    if (reports.some(({ isHoldfast }) => isHoldfast)) return join;
    return bootstrap === undefined ? CONFIGURED : { kind: "bootstrapped", row };
  }
  const isFirstStart = bootstrap === undefined || row.id === bootstrap.id;
  return isFirstStart && join.replaces === undefined ? CONFIGURED : join;
}
