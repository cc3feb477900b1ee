/**
 * Keeps a copy of a host away from the cluster that it was copied from. Pure.
 *
 * A host saves its peers' URLs on disk. If it later starts at a different address, it has either
 * moved or been copied, and cannot tell which. So the saved URLs become unconfirmed: neither the
 * agent nor its member uses one until it is rediscovered through --join, directly or from hosts
 * that respond. A moved host finds its cluster that way, and a copy finds only the other copies.
 */
import { hasAddress, isSameCluster, leaderAmong, type StoredMember } from "#recovery";
import type { HostReport } from "../report.ts";
import type { HostState } from "./storage.ts";

/** Splits the stored peer URLs at startup into usable URLs and unconfirmed URLs. */
export function splitRemembered(
  { peerUrls, ownUrls = [], unconfirmed = [] }: HostState,
  stored: StoredMember | undefined,
  host: { readonly peerUrls: readonly string[]; readonly listed: readonly string[] },
): { peerUrls: string[]; unconfirmed: string[] } {
  const left = [ownUrls.slice(-1), stored?.peerUrls ?? []]
    .filter((urls) => !urls.some((url) => hasAddress(host.peerUrls, url)))
    .flat();
  // If --join lists the host's previous address, the host is meant to stay in the same cluster.
  const isElsewhere = left.length > 0 && !left.some((url) => hasAddress(host.listed, url));
  const doubted = [...new Set([...unconfirmed, ...(isElsewhere ? [...peerUrls, ...left] : [])])];
  const kept = [...new Set(peerUrls)].filter((url) => !hasAddress(doubted, url));
  return { peerUrls: kept, unconfirmed: doubted };
}

/**
 * Returns the peer URLs that are still unconfirmed. This includes URLs that the cluster's other
 * hosts report as unconfirmed, which a new host would otherwise trust because they are in the
 * member list. A URL is dropped once no member list contains it.
 */
export function stillUnconfirmed(
  self: HostReport,
  others: readonly HostReport[],
  isConfirmed: (url: string) => boolean,
): string[] {
  const own = [self, ...others.filter(({ cluster }) => isSameCluster(cluster, self.cluster))];
  const urls = [...new Set(own.flatMap((host) => host.unconfirmed ?? []))];
  const listed = own.flatMap(({ member }) => member?.members ?? []).flatMap((row) => row.peerUrls);
  const areListsKnown =
    leaderAmong(own) !== undefined && (self.member !== undefined || !self.hasData);
  return urls.filter((url) => !isConfirmed(url) && (!areListsKnown || hasAddress(listed, url)));
}

/**
 * Whether this host's disk may be a copy of another host's disk. If so, the host must search its
 * unconfirmed URLs for the original host before it takes part in its cluster.
 */
export function mayBeCopy(self: HostReport, others: readonly HostReport[]): boolean {
  const isRunning = ({ cluster, member }: HostReport): boolean =>
    member !== undefined && isSameCluster(cluster, self.cluster);
  return (self.unconfirmed ?? []).length > 0 && ![self, ...others].some(isRunning);
}

export interface Original {
  readonly url: string;
  /**
   * Whether the host at `url` has the same member as this host, which proves that this host is a
   * copy.
   */
  readonly isProof: boolean;
}

/**
 * Finds the original cluster that this host seems to be copied from. `found` holds the reports
 * fetched from its unconfirmed URLs.
 */
export function originalAmong(
  self: HostReport,
  found: ReadonlyMap<string, HostReport>,
): Original | undefined {
  const own = [...found].filter(([, { cluster }]) => isSameCluster(cluster, self.cluster));
  const id = self.stored?.memberId;
  const twin = own.find(([, { member, stored }]) => id && (member?.id ?? stored?.memberId) === id);
  // Treat a member as the original only if it has a leader: leaderless members may be the last
  // hosts left behind by a cluster that is moving. Once an original has been found, it needs no
  // leader, so that an election in the original cluster does not let this copy start.
  const isRunning = ({ member }: HostReport): boolean =>
    member !== undefined && (member.leader !== undefined || self.originalAt !== undefined);
  // A host that has not read its disk yet may turn out to be the original.
  const starting = [...found].find(([, host]) => host.hasData && !host.member && !host.stored);
  const [url] = twin ?? own.find(([, host]) => isRunning(host)) ?? starting ?? [];
  return url === undefined ? undefined : { url, isProof: twin !== undefined };
}
