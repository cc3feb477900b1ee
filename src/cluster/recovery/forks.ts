/** Compares the reports of hosts to find out whether their data is related or has forked. Pure. */
import { sharesUrl } from "#base";
import { areForked, coverage, type StoredWrites, knowsPartOf, type Lineage } from "#lineage";
import { type ClusterRef, type HostFacts, stateOf } from "./facts.ts";
import {
  areRestoredApart,
  isAt,
  isLeader,
  isSameCluster,
  lists,
  placesOf,
  shareAddress,
  succeeds,
  voterRows,
} from "./hosts.ts";

/** Converts stored writes to the fields of a host report. `storedWritesIn` reads them back. */
export function lineageFields(
  storedWrites: StoredWrites | undefined,
): Pick<HostFacts, "lineage" | "logged" | "omitsLineage"> {
  if (storedWrites === undefined) return { omitsLineage: true };
  const { committed, logged } = storedWrites;
  return { lineage: committed, logged: logged === committed ? undefined : logged };
}

export function storedWritesIn({ lineage, logged }: HostFacts): StoredWrites {
  return { committed: lineage, logged: logged ?? lineage };
}

/**
 * The writes that a host must not discard without an operator's consent. For a replaced cluster
 * this is the whole log, because no leader will ever determine which of the last entries committed.
 */
export function writesToPreserve(host: HostFacts): Lineage | undefined {
  return host.replacedBy === undefined ? host.lineage : storedWritesIn(host).logged;
}

/** Whether both hosts follow the same leader, so that their data need not be compared. */
export function areInStep({ cluster, member: own }: HostFacts, other: HostFacts): boolean {
  const theirs = other.member;
  if (own?.leader === undefined || own.leader !== theirs?.leader) return false;
  const listed = own.members.find(({ id }) => id === theirs.id)?.peerUrls ?? [];
  return (
    isSameCluster(cluster, other.cluster) &&
    own.term === theirs.term &&
    own.id !== theirs.id &&
    sharesUrl(listed, other.peerUrls) &&
    !theirs.removed.includes(own.id)
  );
}

/**
 * Filters out the hosts that have forked from `self`, because their member lists must be ignored.
 */
export function withoutForks<Host extends HostFacts>(
  self: HostFacts,
  others: readonly Host[],
): Host[] {
  return others.filter(
    (other) =>
      !isSameCluster(other.cluster, self.cluster) || !areForked(self.lineage, other.lineage),
  );
}

/** The hosts among `others` that have the cluster and the timeline of `self`. */
export function sameTimeline(self: HostFacts, others: readonly HostFacts[]): HostFacts[] {
  return withoutForks(self, others).filter(({ cluster }) => isSameCluster(cluster, self.cluster));
}

/** The host's cluster, along with its successor, its predecessors and the one that it waits for. */
function linkedClusters({ cluster, member, replacedBy, waitsFor }: HostFacts): ClusterRef[] {
  const all = [cluster, replacedBy, waitsFor?.cluster, ...(member?.record?.predecessors ?? [])];
  return all.filter((one) => one !== undefined);
}

/**
 * Whether two hosts have data of the same logical cluster, across recoveries and restores. False
 * for an unrelated cluster reached through a wrong --join, and for a copy made into its own
 * cluster.
 */
export function areRelated(a: HostFacts, b: HostFacts): boolean {
  if ([a, b].some((host) => stateOf(host).name === "empty")) return false;
  const shareCluster = (isSame: (x: ClusterRef, y: ClusterRef) => boolean): boolean =>
    linkedClusters(a).some((one) => linkedClusters(b).some((other) => isSame(one, other)));
  if (shareCluster(isSameCluster)) return true;
  const [first, second] = [a, b].map(({ member }) => member?.record?.copiedFrom);
  if (first?.id !== second?.id) return false;
  // Check for shared addresses, because a cluster that was restored on other hosts is a copy.
  const isInPlace = shareAddress(a, b);
  // A cluster that was restored from an etcd snapshot, or bootstrapped a second time, has no writes
  // in common with the old cluster. Only their addresses can show that the two are related.
  if ((a.member?.isJustRestored && isListed(a, b)) || (b.member?.isJustRestored && isListed(b, a)))
    return true;
  if (!knowsPartOf(a.lineage, b.lineage)) return isInPlace && shareCluster((x, y) => x.id === y.id);
  // Skip the address check for a replaced host: it reports no member list, and its successor may
  // have been restored since.
  return isInPlace || a.replacedBy !== undefined || b.replacedBy !== undefined;
}

/**
 * Whether the cluster of `other` lists an address of the restored cluster of `host`. A single
 * member counts only at its real address, since a restore registers whatever URL its flags give.
 */
function isListed(host: HostFacts, other: HostFacts): boolean {
  if (voterRows(host.member).length > 1) return shareAddress(host, other);
  return lists(other, host) || areRestoredApart(host, other);
}

/**
 * Whether `holdfast disaster` offers a choice between the two hosts. This includes a cluster that
 * was bootstrapped again with new IDs, entirely on hosts of the other cluster.
 */
export function areRivals(a: HostFacts, b: HostFacts): boolean {
  const isWithin = ({ member: inner }: HostFacts, outer: HostFacts): boolean => {
    const voters = voterRows(inner).filter(({ name }) => name !== "");
    return (
      voters.length > 0 &&
      inner?.record?.copiedFrom === undefined &&
      voters.every(({ name, peerUrls }) =>
        placesOf(outer).some((row) => row.name === name && isAt(row, peerUrls)),
      )
    );
  };
  return areRelated(a, b) || isWithin(a, b) || isWithin(b, a);
}

/**
 * Whether `other` has writes that `host` lacks and will never receive through Raft. `host` must
 * have a leader.
 */
export function hasOwnWrites(other: HostFacts, host: HostFacts): boolean {
  const { cluster, member, lineage } = other;
  // Treat `other` as replaced if its member is stopped and the cluster of `host` has replaced its
  // cluster. A replaced host stops its member a moment before it reports `replacedBy`.
  const isReplaced = member === undefined && succeeds(host, cluster);
  const toPreserve = isReplaced ? storedWritesIn(other).logged : writesToPreserve(other);
  if (coverage(host.lineage, toPreserve) !== "lacks" || !areRelated(host, other)) return false;
  if (member === undefined || member.hasLostData === true) return true;
  return (
    !isSameCluster(cluster, host.cluster) ||
    areForked(host.lineage, lineage) ||
    // A leader never receives entries from a clone with its own member ID.
    (isLeader(host) && host.member?.id === member.id) ||
    host.member?.removed.includes(member.id) === true ||
    // `host` has applied its log up to the index of the last write of `other`, and still lacks
    // writes. So it has different entries at those indexes.
    (host.member?.applied ?? 0) >= (lineage?.spans.at(-1)?.index ?? 0) ||
    (member.leader === undefined && !host.member?.members.some(({ id }) => id === member.id))
  );
}
