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
