/**
 * Decides whether a cluster must give way to one that was recovered from it, or chosen over it. Its
 * hosts then stop for good and join the other, which goes further than a fence. Pure.
 */
import { overrules } from "#lineage";
import type { ClusterRef, HostFacts } from "./facts.ts";
import { sameTimeline } from "./forks.ts";
import { hasAddress, isChosen, isLeader, isSameCluster, succeeds } from "./hosts.ts";
import { compareSides, hasLeader, sideOf } from "./sides.ts";

/**
 * Whether the cluster of `other` takes the place of that of `self`. A recovery that has not seen
 * this cluster does so only if the rules of sides.ts let it serve.
 */
export function givesWayTo(
  self: HostFacts,
  other: HostFacts,
  others: readonly HostFacts[],
): boolean {
  if (!succeeds(other, self.cluster) || other.replacedBy !== undefined) return false;
  // Until a host knows its incarnation, the successor's hosts can look like its own.
  const own = [self, ...sameTimeline(self, others)].filter(
    (host) => !succeeds(host, self.cluster) || host === self,
  );
  if (own.some((host) => isChosen(host, other))) return false;
  if (own.every((host) => isChosen(other, host))) return true;
  if (other.member?.isFenced === true) return false;
  const led = own.find(hasLeader);
  // A side that serves stays the incumbent during an election.
  if (led === undefined) return own.every(({ member }) => member?.isIncumbent !== true);
  const all = [self, ...others];
  return hasLeader(other) && !compareSides(sideOf(led, all), sideOf(other, all)).wins;
}

/** The cluster that this host's cluster gives way to, if that has a leader. */
export function successorOf(self: HostFacts, others: readonly HostFacts[]): ClusterRef | undefined {
  const isLed = [self, ...sameTimeline(self, others)].some(isLeader);
  const isStranded = !isLed && (self.unconfirmed ?? []).length > 0;
  const isSuccessor = (other: HostFacts): boolean =>
    givesWayTo(self, other, others) ||
    (isStranded && isSameCluster(other.member?.record?.copiedFrom, self.cluster));
  return others.find((other) => isLeader(other) && isSuccessor(other))?.cluster;
}

/**
 * The cluster that this host's cluster gives way to, even if it has no leader. It can lose its
 * leader if, for example, its other voters restart from their old disks.
 */
export function leaderlessSuccessor(
  self: HostFacts,
  others: readonly HostFacts[],
): ClusterRef | undefined {
  const isLast = (other: HostFacts): boolean =>
    ![self, ...others].some((host) => succeeds(host, other.cluster) && !isChosen(other, host));
  return others.find((other) => givesWayTo(self, other, others) && isLast(other))?.cluster;
}

/**
 * Whether the recovery or choice that replaced this host's data was undone: all members of its
 * cluster respond, and no host has any other data. Silence proves nothing, because the chosen side
 * may only be restarting.
 */
export function isUndone(self: HostFacts, others: readonly HostFacts[]): boolean {
  const urls = self.stored?.memberUrls;
  const hasOtherData = ({ hasData, cluster, lineage, omitsLineage }: HostFacts): boolean =>
    hasData &&
    (!isSameCluster(cluster, self.cluster) ||
      omitsLineage === true ||
      overrules(lineage, self.lineage));
  return (
    urls !== undefined &&
    urls.length > 1 &&
    self.omitsLineage !== true &&
    urls.every((url) => [self, ...others].some(({ peerUrls }) => hasAddress(peerUrls, url))) &&
    !others.some(hasOtherData)
  );
}
