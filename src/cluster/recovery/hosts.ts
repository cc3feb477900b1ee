/** Predicates and lookups for hosts, their clusters and their addresses. Pure. */
import { compareKeys, peerAddressOf, sharesUrl } from "#base";
import { type Lineage, overrules } from "#lineage";
import type { ClusterRef, HostFacts, Hosts, MemberFacts, MemberRow } from "./facts.ts";

/**
 * Whether the cluster IDs and incarnations match. An unknown incarnation matches any, since a new
 * member learns its incarnation only from the Raft log.
 */
export function isSameCluster(a: ClusterRef | undefined, b: ClusterRef | undefined): boolean {
  if (a === undefined || a.id !== b?.id) return false;
  const isKnown = a.incarnation !== undefined && b.incarnation !== undefined;
  return !isKnown || a.incarnation === b.incarnation;
}

export function isLeader({ member }: HostFacts): boolean {
  return member !== undefined && member.leader === member.id;
}

export function isServingLeader(host: HostFacts): boolean {
  return isLeader(host) && host.member?.isFenced !== true;
}

/**
 * Whether the host's member is stopping. The host then reports no lineage, so its writes and its
 * side of a fork are unknown.
 */
export function isStopping({ member, omitsLineage }: HostFacts): boolean {
  return member === undefined && omitsLineage === true;
}

/**
 * Whether the host has logged, but not yet applied, an entry at the index of the last write in
 * `lineage`. A leader that was just elected can lack that write only for this reason.
 */
export function mayYetApply({ member }: HostFacts, lineage: Lineage | undefined): boolean {
  const index = lineage?.spans.at(-1)?.index ?? 0;
  return member !== undefined && member.applied < index && index <= member.lastIndex;
}

/** Returns the host of the leader. If several hosts claim to lead, the highest term wins. */
export function leaderAmong<Host extends HostFacts>(hosts: readonly Host[]): Host | undefined {
  const term = ({ member }: HostFacts): number => member?.term ?? 0;
  return hosts.filter(isLeader).sort((a, b) => term(b) - term(a))[0];
}

/**
 * Chooses which host runs a member when several have its data. Prefers the host at the address in
 * the member list, then a host that already runs it. Every host makes the same choice.
 */
export function preferredHost<Host extends HostFacts>(
  hosts: readonly Host[],
  listedUrls: readonly string[],
): Host | undefined {
  const rank = ({ peerUrls, member }: HostFacts): number =>
    sharesUrl(peerUrls, listedUrls) ? 0 : 1 + Number(member === undefined);
  return hosts.toSorted(
    (a, b) => rank(a) - rank(b) || compareKeys(a.peerUrls.join(), b.peerUrls.join()),
  )[0];
}

export function namesOf(things: readonly { readonly name: string }[]): string {
  return things
    .map(({ name }) => name)
    .sort()
    .join(", ");
}

export function hasAddress(urls: readonly string[], url: string): boolean {
  return urls.some((other) => peerAddressOf(other) === peerAddressOf(url));
}

/**
 * Whether this host is treated as a copy, so that a recovery on it must not replace the original
 * cluster. A host that is not at its member's listed address may be a copy, with the original still
 * running behind a firewall.
 */
export function isTakenForCopy(host: HostFacts): boolean {
  const isInPlace = ownListedUrls(host).every((url) => hasAddress(host.peerUrls, url));
  return host.originalAt !== undefined || !isInPlace;
}

/** The peer URLs that the host's data lists for its own member. */
function ownListedUrls({ member, stored, peerUrls }: HostFacts): HostFacts["peerUrls"] {
  return (member?.members.find(({ id }) => id === member.id) ?? stored)?.peerUrls ?? peerUrls;
}

/** Whether the host's cluster replaced `cluster` through `holdfast disaster`. */
export function succeeds({ member }: HostFacts, cluster: ClusterRef | undefined): boolean {
  return member?.record?.predecessors.some((lost) => isSameCluster(lost, cluster)) === true;
}

/** Whether the cluster of `host` was created by an offline recovery from the cluster of `other`. */
export function isRecoveredFrom(host: HostFacts, other: HostFacts): boolean {
  return (
    host.member?.record?.unsettled?.some((lost) => isSameCluster(lost, other.cluster)) === true
  );
}

/**
 * Whether an operator who was shown both sides chose that of `host` over that of `other`. If both
 * were chosen, the choice that was made in knowledge of the other counts, or else neither.
 */
export function isChosen(host: HostFacts, other: HostFacts): boolean {
  if (!wasPreferred(host, other)) return false;
  if (!wasPreferred(other, host)) return true;
  return overrules(host.lineage, other.lineage) && !overrules(other.lineage, host.lineage);
}

/**
 * Between two clusters, discarded writes prove no choice: a restore or a recovery also discards
 * those that it has only seen in backups.
 */
function wasPreferred(host: HostFacts, other: HostFacts): boolean {
  const { member, cluster, lineage } = host;
  if (member?.record?.chosenOver?.some((one) => isSameCluster(one, other.cluster))) return true;
  return isSameCluster(cluster, other.cluster) && overrules(lineage, other.lineage);
}

export function hasAgent({ boot }: HostFacts): boolean {
  return boot !== undefined;
}

export function placesOf({ member }: HostFacts): Pick<MemberRow, "name" | "peerUrls">[] {
  return [...(member?.members ?? []), ...(member?.record?.standbys ?? [])];
}

/** Whether the cluster of `host` has a member or a standby at the address of `other`. */
export function lists(host: HostFacts, { peerUrls }: HostFacts): boolean {
  return placesOf(host).some((row) => isAt(row, peerUrls));
}

/** Whether the clusters of both hosts list some address, which may be a third host's. */
export function shareAddress(a: HostFacts, b: HostFacts): boolean {
  const theirs = placesOf(b).flatMap(({ peerUrls }) => peerUrls);
  const isShared = lists(a, b) || lists(b, a) || placesOf(a).some((row) => isAt(row, theirs));
  return isShared || areRestoredApart(a, b);
}

/**
 * Whether the hosts are meant to be one cluster, since their flags list each other, but each was
 * restored as a cluster of its own.
 */
export function areRestoredApart(a: HostFacts, b: HostFacts): boolean {
  const expects = (host: HostFacts, other: HostFacts): boolean =>
    isRestored(host) && isAt(other, host.listedUrls ?? []);
  return !isSameCluster(a.cluster, b.cluster) && expects(a, b) && expects(b, a);
}

/** Whether the host's cluster began with a restore, and not with a recovery. */
export function isRestored({ member }: HostFacts): boolean {
  const { formerUrls, copiedFrom } = member?.record ?? {};
  return member?.isRestored === true && formerUrls === undefined && copiedFrom === undefined;
}

/** One peer URL of each member of the host's cluster. */
export function memberUrlsOf({ member }: HostFacts): string[] {
  return member?.members.flatMap(({ peerUrls }) => peerUrls.slice(0, 1)) ?? [];
}

/** Whether one of `urls` is a peer URL of `row`. Unlike `sharesUrl`, it ignores the scheme. */
export function isAt(row: Pick<MemberRow, "peerUrls">, urls: readonly string[]): boolean {
  return urls.some((url) => hasAddress(row.peerUrls, url));
}

export function voterRows(member: MemberFacts | undefined): MemberRow[] {
  return member?.members.filter(({ isLearner }) => !isLearner) ?? [];
}

/**
 * Rewrites the reports so that the members of replaced clusters appear to be stopped. Such a member
 * keeps running if it has no agent, but it refuses clients. The whole log of a member that
 * `--force-new-cluster` has removed counts as committed, since any of it may be acknowledged.
 */
export function withReplacedStopped([self, ...others]: Hosts): Hosts {
  const withWholeLog = (host: HostFacts): HostFacts => {
    const id = host.member?.id ?? host.stored?.memberId ?? "";
    const isForcedOut = [self, ...others].some(
      ({ cluster, member }) =>
        member?.forcedOut?.includes(id) && isSameCluster(cluster, host.cluster),
    );
    return isForcedOut && host.logged ? { ...host, lineage: host.logged } : host;
  };
  const counted = (host: HostFacts): HostFacts =>
    host.replacedBy === undefined || host.member === undefined
      ? host
      : {
          ...host,
          member: undefined,
          stored: {
            memberId: host.member.id,
            peerUrls: ownListedUrls(host),
            memberUrls: memberUrlsOf(host),
          },
        };
  return [counted(withWholeLog(self)), ...others.map(withWholeLog).map(counted)];
}
