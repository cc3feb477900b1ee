/**
 * Derives member and cluster IDs exactly as etcd does, so that the same flags give the same IDs.
 */
import type { Digests } from "#io";

type WithId<Member> = Member & { readonly id: bigint };

/** First 8 bytes of SHA-1 over the sorted peer URLs and the cluster token (ID-01). */
export function deriveMemberId(
  peerUrls: readonly string[],
  token: string,
  digests: Digests,
): bigint {
  const digest = digests.sha1();
  digest.update(Buffer.from([...peerUrls].sort().join("") + token, "utf8"));
  return digest.digest().readBigUInt64BE(0);
}

/** First 8 bytes of SHA-1 over the ascending member ids, 8 bytes big-endian each (ID-02). */
export function deriveClusterId(memberIds: readonly bigint[], digests: Digests): bigint {
  const digest = digests.sha1();
  const ascending = [...memberIds].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  for (const id of ascending) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(id);
    digest.update(bytes);
  }
  return digest.digest().readBigUInt64BE(0);
}

/** The IDs of a new cluster. `members` is sorted by ID, and `own` is the one called `name`. */
export function deriveCluster<Member extends { name: string; peerUrls: readonly string[] }>(
  listed: readonly Member[],
  { name, clusterToken, digests }: { name: string; clusterToken: string; digests: Digests },
): { clusterId: bigint; members: WithId<Member>[]; own: WithId<Member> | undefined } {
  const ids = listed.map(({ peerUrls }) => deriveMemberId(peerUrls, clusterToken, digests));
  const members = listed.map((member, at) => ({ ...member, id: ids[at] as bigint }));
  const own = members.find((member) => member.name === name);
  members.sort((a, b) => (a.id < b.id ? -1 : 1));
  return { clusterId: deriveClusterId(ids, digests), members, own };
}

/** Ids are shown as lowercase hex without leading zeros (ID-04). */
export function formatId(id: bigint): string {
  return id.toString(16);
}

/** A hash of --initial-cluster-token, which is stored and sent to peers instead of the token. */
export function deriveTokenId(token: string, digests: Digests): string {
  return formatId(deriveMemberId([], token, digests));
}
