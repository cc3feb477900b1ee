/** How a member begins that has no log yet. Asked for once, and only then. */
import type { ClusterOrigin, PeerMember } from "../../io/index.ts";

export interface BootstrapMember {
  readonly name: string;
  /** All URLs given for the name in `--initial-cluster`: they make its id (ID-05). */
  readonly peerUrls: readonly string[];
}

export type StartMode =
  /** A new cluster: every founder is given the same list (RA-06). */
  { readonly kind: "found"; readonly founders: readonly BootstrapMember[] } | JoinMode;

/** Joining a cluster that exists, as its members describe it. `id` is this member's row. */
export interface JoinMode {
  readonly kind: "join";
  readonly clusterId: bigint;
  readonly id: bigint;
  readonly members: readonly PeerMember[];
  /** The row has served before; see `Rejoin.recovery`. */
  readonly recovery?: "replace" | "accept-loss";
  /** The row is the learner that the cluster added to replace this id. */
  readonly replaces?: bigint;
  /** It takes no entries from a cluster of another origin, although that may have the same IDs. */
  readonly origin?: ClusterOrigin | undefined;
  /** The etcd minor version that the cluster's members took over with their data. */
  readonly keptMinorVersion?: number;
}
