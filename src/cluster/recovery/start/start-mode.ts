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

/** Joining an existing cluster, as its members describe it. `id` is this member's ID there. */
export interface JoinMode {
  readonly kind: "join";
  readonly clusterId: bigint;
  readonly id: bigint;
  readonly members: readonly PeerMember[];
  /** This member ID has been used before; see `Rejoin.recovery`. */
  readonly recovery?: "replace" | "accept-loss";
  /** The member is the learner that the cluster added to replace this id. */
  readonly replaces?: bigint;
  /**
   * Whether the cluster began empty or from a backup. Peers with a different origin are refused.
   */
  readonly origin?: ClusterOrigin | undefined;
  /** The minor version of the etcd from which the cluster's data was converted. */
  readonly keptMinorVersion?: number;
}
