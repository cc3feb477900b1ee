/** Queries peers about a running cluster, for a member that has not joined it yet. */
import type { PeerMember, PeerReport, PeerQuery } from "#peer-api";

export interface Discovery {
  /** This member's advertised peer URLs. */
  readonly peerUrls: readonly string[];
  /** Other members' peer URLs from outside the data directory, such as --initial-cluster. */
  readonly hints: () => readonly string[];
  readonly queryPeers: PeerQuery;
}

/**
 * Queries the peers at `urls` and the configured peers. If none of them is the leader, also queries
 * the members that they list.
 */
export async function discover(
  { peerUrls, hints, queryPeers }: Discovery,
  urls: readonly string[] = [],
): Promise<PeerReport[]> {
  const asked = new Set(peerUrls);
  const ask = (candidates: readonly string[]): Promise<PeerReport[]> => {
    const fresh = [...new Set(candidates)].filter((url) => !asked.has(url));
    for (const url of fresh) asked.add(url);
    return queryPeers(fresh);
  };
  const first = await ask([...urls, ...hints()]);
  if (first.some(({ isLeader }) => isLeader)) return first;
  return [...first, ...(await ask(first.flatMap(({ members }) => peerUrlsOf(members))))];
}

export function peerUrlsOf(members: readonly PeerMember[]): string[] {
  return members.flatMap(({ peerUrls }) => peerUrls);
}
