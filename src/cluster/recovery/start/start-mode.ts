/** How a member without a WAL starts: by bootstrapping a cluster or joining one. */
import type { ClusterOrigin, PeerMember } from "#peer-api";

export interface BootstrapMember {
  readonly name: string;
  /** All URLs given for the name in `--initial-cluster`, which determine the member ID (ID-05). */
  readonly peerUrls: readonly string[];
}

export type StartMode =
  /** Bootstraps a new cluster. Every member must be given the same list (RA-06). */
  { readonly kind: "bootstrap"; readonly members: readonly BootstrapMember[] } | JoinMode;

/**
 * Joins an existing cluster. The fields come from the cluster's running members, and `id` is the ID
 * under which they list this member.
 */
export interface JoinMode {
  readonly kind: "join";
  readonly clusterId: bigint;
  readonly id: bigint;
  readonly members: readonly PeerMember[];
  /** Set if the member has served under `id` before and lost its data; see `Rejoin.recovery`. */
  readonly recovery?: "replace";
  /** If the member is a learner that was added to replace another member, the old member's ID. */
  readonly replaces?: bigint;
  /**
   * Whether the cluster began empty or from a backup. Peers with a different origin are refused.
   */
  readonly origin?: ClusterOrigin | undefined;
  /** The minor version of the etcd from which the cluster's data was converted. */
  readonly keptMinorVersion?: number;
}
