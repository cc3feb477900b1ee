/** Compares the data of a fleet's hosts by their reports. Pure. */
import { areForked, coverage, type Holdings, knowsPartOf, type Lineage } from "#lineage";
import { type ClusterRef, isSameCluster } from "../record.ts";
import { type HostReport, isLeader, sharesUrl } from "../report.ts";
import { hasAddress } from "./unconfirmed.ts";

/** The fields of a report that `holdingsIn` reads. */
export function lineageFields(holdings: Holdings | undefined): Partial<HostReport> {
  if (holdings === undefined) return { omitsLineage: true };
  const { committed, logged } = holdings;
  return { lineage: committed, logged: logged === committed ? undefined : logged };
}

export function holdingsIn({ lineage, logged }: HostReport): Holdings {
  return { committed: lineage, logged: logged ?? lineage };
}

/**
 * The writes that a host must not give up unasked. In a cluster that was replaced, no leader will
 * ever say which of the last entries were acknowledged, so they all count.
 */
export function stakeOf(host: HostReport): Lineage | undefined {
  return host.replacedBy === undefined ? host.lineage : holdingsIn(host).logged;
}

/** Whether both follow one leader. Raft then keeps their data alike, and nothing is compared. */
export function areInStep({ cluster, member: own }: HostReport, other: HostReport): boolean {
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

/** `others` without the forks of this host's cluster, whose addresses and removals do not count. */
export function withoutForks(self: HostReport, others: readonly HostReport[]): HostReport[] {
  return others.filter(
    (other) =>
      !isSameCluster(other.cluster, self.cluster) || !areForked(self.lineage, other.lineage),
  );
}

/** The host's cluster, those that it replaced, and the one that has replaced it. */
function clustersOf({ cluster, member, replacedBy }: HostReport): (ClusterRef | undefined)[] {
  return [cluster, replacedBy, ...(member?.record?.predecessors ?? [])];
}

/**
 * Whether two hosts have data of what an operator takes for one cluster, across its recoveries and
 * restores. A cluster that a wrong --join leads to is not, and nor is a declared copy.
 */
export function areRelated(a: HostReport, b: HostReport): boolean {
  if (!a.hasData || !b.hasData) return false;
  if (clustersOf(a).some((one) => clustersOf(b).some((other) => isSameCluster(one, other))))
    return true;
  const [first, second] = [a, b].map(({ member }) => member?.record?.copiedFrom);
  if (first?.id !== second?.id || !knowsPartOf(a.lineage, b.lineage)) return false;
  // A replaced host reports no member list, and its successor may have been restored since.
  if (a.replacedBy !== undefined || b.replacedBy !== undefined) return true;
  // A cluster that was restored on other hosts is a copy too.
  const lists = ({ member }: HostReport, { peerUrls }: HostReport): boolean =>
    (member?.members ?? []).some((row) => peerUrls.some((url) => hasAddress(row.peerUrls, url)));
  return lists(a, b) || lists(b, a);
}

/** Whether `other` has writes that `host`, which has a leader, lacks and will never get by Raft. */
export function hasOwnWrites(other: HostReport, host: HostReport): boolean {
  if (coverage(host.lineage, stakeOf(other)) !== "lacks" || !areRelated(host, other)) return false;
  const { cluster, member, lineage } = other;
  if (member === undefined || member.hasLostData === true) return true;
  return (
    !isSameCluster(cluster, host.cluster) ||
    areForked(host.lineage, lineage) ||
    // A leader gets no entries from a copy of itself.
    (isLeader(host) && host.member?.id === member.id) ||
    host.member?.removed.includes(member.id) === true ||
    // The host has applied other entries in their place.
    (host.member?.applied ?? 0) >= (lineage?.spans.at(-1)?.index ?? 0) ||
    (member.leader === undefined && !host.member?.members.some(({ id }) => id === member.id))
  );
}
