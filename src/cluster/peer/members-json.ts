/**
 * Encodes and decodes a cluster's member list as JSON. Member IDs are unquoted numbers of up to 64
 * bits, which JSON.parse would round, so the decoder reads them from the source text.
 */
import { stringsOf } from "#base";
import type { PeerMember } from "#peer-api";

export function encodeMembers(members: readonly PeerMember[]): string {
  return `[${members.map(encodeMember).join(",")}]`;
}

function encodeMember(member: PeerMember): string {
  const { id, peerUrls, isLearner, staysLearner, isReplica, name, clientUrls } = member;
  const rest = JSON.stringify({
    peerURLs: peerUrls,
    ...(isLearner ? { isLearner } : {}),
    ...(staysLearner ? { staysLearner } : {}),
    ...(isReplica ? { isReplica } : {}),
    ...(name === "" ? {} : { name }),
    ...(clientUrls.length === 0 ? {} : { clientURLs: clientUrls }),
  });
  return `{"id":${id},${rest.slice(1)}`;
}

/** Parses a JSON member list. Throws a descriptive error if it is malformed. */
export function decodeMembers(text: string): PeerMember[] {
  const rows: unknown = JSON.parse(text, (_key, value: unknown, context?: { source?: string }) =>
    typeof value === "number" && context?.source !== undefined && /^\d+$/.test(context.source)
      ? BigInt(context.source)
      : value,
  );
  if (rows === null) return [];
  if (!Array.isArray(rows)) throw new Error("the list of members is not an array");
  return rows.map(decodeMember);
}

function decodeMember(row: unknown): PeerMember {
  const fields = (row ?? {}) as Record<string, unknown>;
  const { id, peerURLs, isLearner, staysLearner, isReplica, name, clientURLs } = fields;
  if (typeof id !== "bigint" || id <= 0n || id >= 1n << 64n) {
    throw new Error("a member in the list has no id");
  }
  return {
    id,
    name: typeof name === "string" ? name : "",
    peerUrls: stringsOf(peerURLs),
    clientUrls: stringsOf(clientURLs),
    isLearner: isLearner === true,
    ...(staysLearner === true ? { staysLearner } : {}),
    ...(isReplica === true ? { isReplica } : {}),
  };
}
