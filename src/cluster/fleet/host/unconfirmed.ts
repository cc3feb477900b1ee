/**
 * Keeps a copy of a host away from the cluster that it was copied from. Pure.
 *
 * The peer URLs on a host's disk were recorded at one address. A host that starts at another has
 * moved or is a copy, and cannot tell which. So those URLs become unconfirmed: neither the agent
 * nor its member uses one until --join leads to it, directly or through hosts that respond. A moved
 * host finds its cluster in that way, and a copy finds only the other copies.
 */
import { hasAddress, isSameCluster, leaderAmong, type StoredMember } from "#recovery";
import type { HostReport } from "../report.ts";
import type { HostState } from "./storage.ts";

/** The URLs that a host with this state may use at its start, and those that it may not. */
export function splitRemembered(
  { peerUrls, ownUrls = [], unconfirmed = [] }: HostState,
  stored: StoredMember | undefined,
  host: { readonly peerUrls: readonly string[]; readonly listed: readonly string[] },
): { peerUrls: string[]; unconfirmed: string[] } {
  const left = [ownUrls.slice(-1), stored?.peerUrls ?? []]
    .filter((urls) => !urls.some((url) => hasAddress(host.peerUrls, url)))
    .flat();
  // A --join that names the address that the host has left describes the cluster there.
  const isElsewhere = left.length > 0 && !left.some((url) => hasAddress(host.listed, url));
  const doubted = [...new Set([...unconfirmed, ...(isElsewhere ? [...peerUrls, ...left] : [])])];
  const kept = [...new Set(peerUrls)].filter((url) => !hasAddress(doubted, url));
  return { peerUrls: kept, unconfirmed: doubted };
}

/**
 * The URLs that are still unconfirmed. Hosts take them over from each other, because a new host
 * gets them with the member list. They are dropped once no member list has them.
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

/** Whether the host must look at its unconfirmed URLs before it takes part in its cluster. */
export function mayBeCopy(self: HostReport, others: readonly HostReport[]): boolean {
  const isRunning = ({ cluster, member }: HostReport): boolean =>
    member !== undefined && isSameCluster(cluster, self.cluster);
  return (self.unconfirmed ?? []).length > 0 && ![self, ...others].some(isRunning);
}

export interface Original {
  readonly url: string;
  /** The host there has this host's member, so this host is a copy even if that one stops. */
  readonly isProof: boolean;
}

/** Where this host's cluster runs without it. `found` are the reports at its unconfirmed URLs. */
export function originalAmong(
  self: HostReport,
  found: ReadonlyMap<string, HostReport>,
): Original | undefined {
  const own = [...found].filter(([, { cluster }]) => isSameCluster(cluster, self.cluster));
  const id = self.stored?.memberId;
  const twin = own.find(([, { member, stored }]) => id && (member?.id ?? stored?.memberId) === id);
  // Members without a leader may be the rest of a cluster that is moving. But an election in an
  // original that has been found does not release its copy.
  const isRunning = ({ member }: HostReport): boolean =>
    member !== undefined && (member.leader !== undefined || self.originalAt !== undefined);
  // A host that has not read its disk yet may turn out to be the original.
  const starting = [...found].find(([, host]) => host.hasData && !host.member && !host.stored);
  const [url] = twin ?? own.find(([, host]) => isRunning(host)) ?? starting ?? [];
  return url === undefined ? undefined : { url, isProof: twin !== undefined };
}
