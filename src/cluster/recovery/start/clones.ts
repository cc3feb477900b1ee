/**
 * Checks that let a starting member recognize that its data directory is a copy of another
 * member's, before it sends any Raft message. Pure.
 */
import type { KnownPeers } from "#datadir";
import type { PeerMember } from "#peer-api";
import { isAt } from "../hosts.ts";

interface Flags {
  readonly initialCluster: readonly Pick<PeerMember, "peerUrls">[];
  readonly advertisePeerUrls: readonly string[];
}

/**
 * Whether the process at a member's peer URL runs that member. Undefined if the process reports no
 * member ID, as with etcd.
 */
export function runsMember(
  known: KnownPeers,
  there: { readonly memberId: bigint; readonly incarnation: string | undefined } | undefined,
): boolean | undefined {
  if (there?.memberId && there.memberId !== known.id) return false;
  // Compare the incarnation IDs, which are random. Member and cluster IDs are not enough, because
  // two clusters that were started with the same flags have the same ones.
  if (known.incarnation !== undefined && there?.incarnation !== undefined)
    return known.incarnation === there.incarnation;
  // Without incarnations to compare, the process may belong to a separate cluster with equal IDs.
  // Assume that it does if this cluster has a single member, because a clone would have no peers to
  // harm.
  if (known.members.length < 2) return false;
  return there?.memberId ? true : undefined;
}

/** Whether the flags describe a cluster of several members, none of which is among `members`. */
export function areFlagsForeign(
  { initialCluster, advertisePeerUrls }: Flags,
  members: readonly PeerMember[],
): boolean {
  const configured = [...advertisePeerUrls, ...initialCluster.flatMap(({ peerUrls }) => peerUrls)];
  const areSeveral = members.length > 1 && initialCluster.length > 1;
  return areSeveral && !members.some((row) => isAt(row, configured));
}

interface MoveFacts {
  readonly known: KnownPeers;
  /** The peer URLs that the member advertises now, which differ from those of its last start. */
  readonly peerUrls: readonly string[];
  /** Whether a former URL still leads to this process, so that only a flag has changed. */
  readonly isStillThere: boolean;
  /** What the other members respond at their stored URLs. */
  readonly clusters: readonly Pick<KnownPeers, "clusterId" | "members">[];
  readonly isAgent: boolean;
  /** Whether --force-new-cluster applies. */
  readonly isForced: boolean;
}

/**
 * Decides whether a member at a new address is the original. One that is "unconfirmed" can take no
 * member's place, so it starts, but keeps its backups apart.
 */
export function checkMove(facts: MoveFacts): "confirmed" | "unconfirmed" | "refused" {
  const { known, peerUrls, isStillThere, isAgent, isForced } = facts;
  if (isStillThere) return "confirmed";
  const hasOtherVoter = known.members.some(({ id, isLearner }) => id !== known.id && !isLearner);
  if (isForced || !hasOtherVoter) return "unconfirmed";
  const clusters = facts.clusters.filter(({ clusterId }) => clusterId === known.clusterId);
  const rows = [known, ...clusters].flatMap(({ members }) => members);
  if (rows.some((row) => row.id === known.id && isAt(row, peerUrls))) return "confirmed";
  if (!isAgent) return "refused";
  // An agent has already looked for its original, and the fleet updates the member list.
  return clusters.length > 0 ? "confirmed" : "unconfirmed";
}
