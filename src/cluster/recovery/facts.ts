/** The facts that a host reports about its data, and the data state derived from those facts. */
import { LINEAGE } from "#lineage";
import { array, boolean, count, hexId, type Infer, object, string } from "#schema";

export type ClusterRef = Infer<typeof CLUSTER_REF>;
export const CLUSTER_REF = object({
  id: hexId,
  incarnation: string.optional(),
});

/**
 * The fields of the fleet record that say which clusters this cluster came from. `holdfast
 * disaster` writes them even in a cluster that does not use agents.
 */
export const SUCCESSION_FIELDS = {
  /** The clusters that `holdfast disaster` replaced with this one. Their hosts join it. */
  predecessors: array(CLUSTER_REF),
  /**
   * The clusters that an offline `holdfast disaster` recovered this cluster from. They stay listed
   * here until an agent starts, because only the agent's address shows whether this cluster
   * replaces them (same address) or is a copy (different address).
   */
  unsettled: array(CLUSTER_REF).optional(),
  /**
   * If this cluster was created from a copied host, the cluster that the host was copied from.
   * Other copied hosts join this cluster, but the original's hosts do not.
   */
  copiedFrom: CLUSTER_REF.optional(),
  /**
   * A peer URL of each member from before a recovery. Used to detect a second, independent recovery
   * on one of those members' hosts.
   */
  formerUrls: array(string).optional(),
  /** Whether the last `holdfast disaster` restored a backup, and did not keep a host's data. */
  isFromBackup: boolean.optional(),
  /**
   * The predecessors that the operator was shown as another side. They give way even if they serve
   * clients.
   */
  chosenOver: array(CLUSTER_REF).optional(),
};

export type MemberRow = Infer<typeof MEMBER_ROW>;
const MEMBER_ROW = object({
  id: hexId,
  /** Empty until the member has started. */
  name: string,
  peerUrls: array(string),
  clientUrls: array(string),
  isLearner: boolean,
});

export const MEMBER_FIELDS = {
  id: hexId,
  /** The leader's id, or undefined if the member knows no leader. */
  leader: hexId.optional(),
  term: count,
  applied: count,
  lastTerm: count,
  lastIndex: count,
  revision: count,
  /** Whether the member serves clients and is not quarantined. */
  isServing: boolean,
  /** Whether the member's disk was rolled back, which bars it from voting. */
  hasLostData: boolean.optional(),
  /** For a replica that has caught up at least once: the time since it was last up to date. */
  lagMs: count.optional(),
  /** Why promoting this replica to voter would stop all writes. */
  unfit: string.optional(),
  members: array(MEMBER_ROW),
  /** The member ids that other hosts still report, but that the cluster has removed. */
  removed: array(hexId),
  /** Those of `removed` that `--force-new-cluster` has removed. */
  forcedOut: array(hexId).optional(),
  /**
   * Whether the member refuses clients because the cluster has split and the other side serves
   * them.
   */
  isFenced: boolean.optional(),
  /** Whether the member's cluster began with a restore and has had no write since. */
  isJustRestored: boolean.optional(),
  /** Whether the member's cluster began with a restore or a recovery. */
  isRestored: boolean.optional(),
  /** Whether the member has been serving clients, so that a side that starts now must wait. */
  isIncumbent: boolean,
};

export type MemberFacts = Infer<typeof MEMBER_FACTS>;
const MEMBER_FACTS = object({
  ...MEMBER_FIELDS,
  record: object({
    ...SUCCESSION_FIELDS,
    standbys: array(object({ name: string, peerUrls: array(string) })).optional(),
  }).optional(),
});

/** Identifies the member whose data is on a host's disk. */
export type StoredMember = Infer<typeof STORED_MEMBER>;
const STORED_MEMBER = object({
  memberId: hexId,
  /** The member's peer URLs according to the member list in its own data. */
  peerUrls: array(string),
  /** One peer URL of each member in that list. */
  memberUrls: array(string).optional(),
});

/** The other side of a split, which a host has found serving clients. */
export type Wait = Infer<typeof WAIT>;
export const WAIT = object({
  cluster: CLUSTER_REF,
  /** The names of the hosts that were seen on that side. */
  names: string,
  /** A peer URL of each of its voters. */
  voterUrls: array(string),
  /** The waiting side's log index. An operator's choice at a higher index ends the wait. */
  index: count,
});

export const HOST_FIELDS = {
  name: string,
  peerUrls: array(string).assert((urls) => urls.length > 0),
  /**
   * Peer URLs that the host saved while it had a different address. The host does not use them,
   * because the changed address may mean that it is a copy of another host.
   */
  unconfirmed: array(string).optional(),
  /**
   * The URL from `unconfirmed` at which the host found its cluster running. While this is set, the
   * host is treated as a copy and stays out of service.
   */
  originalAt: string.optional(),
  /** The cluster that the host belongs to, as a member or as a standby. */
  cluster: CLUSTER_REF.optional(),
  hasData: boolean,
  /** An absolute path, for the commands that findings advise. */
  dataDirectory: string.optional(),
  /** The member whose data is on the host's disk. Set only while that member is not running. */
  stored: STORED_MEMBER.optional(),
  /** Whether the member in `stored` is being started. */
  isOpening: boolean.optional(),
  /** The path of the WAL directory, if it holds a WAL but the data directory is empty. */
  orphanedWal: string.optional(),
  /** The writes that the host knows to be committed. Absent if unreadable. */
  lineage: LINEAGE.optional(),
  /**
   * All writes in the log, including uncommitted writes. Set only if the member has no leader and
   * the value differs from `lineage`.
   */
  logged: LINEAGE.optional(),
  /** Whether `lineage` is left out only because it was not requested or has not been read yet. */
  omitsLineage: boolean.optional(),
  /**
   * The cluster whose data an operator chose to keep instead of this host's data. While this is
   * set, the member serves no clients.
   */
  replacedBy: CLUSTER_REF.optional(),
  /** While this is set, the member serves no clients, and its side fences no other. */
  waitsFor: WAIT.optional(),
  /** The peer URLs in --join or --initial-cluster. The previous release does not report them. */
  listedUrls: array(string).optional(),
  /** Whether the member is stopped because its cluster has removed it. */
  isRemoved: boolean.optional(),
  /**
   * The peer URLs at which this host found a running member that does not send it a host report.
   */
  servers: array(string),
};

export type HostFacts = Infer<typeof HOST_FACTS>;
export const HOST_FACTS = object({
  ...HOST_FIELDS,
  /** Random for each run of the host's agent. Absent if it has none. */
  boot: string.optional(),
  member: MEMBER_FACTS.optional(),
});

/** All hosts that respond. The first is the host that makes the decision. */
export type Hosts = readonly [HostFacts, ...HostFacts[]];

export type DataState =
  | { readonly name: "empty" }
  /** The host's data directory is empty, but its WAL directory is not. */
  | { readonly name: "wal-only"; readonly directory: string }
  /** An operator chose to keep the data of another cluster, or of the other side of a fork. */
  | { readonly name: "replaced"; readonly by: ClusterRef }
  | { readonly name: "removed" }
  /**
   * The host seems to be a copy: its cluster runs at a URL that is not reachable through --join.
   */
  | { readonly name: "copy"; readonly originalAt: string }
  | { readonly name: "stopped" }
  | { readonly name: "running"; readonly member: MemberFacts };

export function stateOf(host: HostFacts): DataState {
  const { orphanedWal: directory, replacedBy: by, originalAt, member } = host;
  if (!host.hasData)
    return directory === undefined ? { name: "empty" } : { name: "wal-only", directory };
  if (by !== undefined) return { name: "replaced", by };
  if (host.isRemoved === true) return { name: "removed" };
  if (originalAt !== undefined) return { name: "copy", originalAt };
  return member === undefined ? { name: "stopped" } : { name: "running", member };
}

export function parseId(hex: string): bigint {
  return BigInt(`0x${hex}`);
}
