/** Builds the audit fields for a client's identity and for a member's peer URLs. */
import { clip, type AuditLineFields } from "#feature";
import type { PeerInfo } from "#io";

const PEER_URLS_MAX = 8;

export function clientFields(user: string | undefined, peer: PeerInfo): AuditLineFields {
  return { user: clip(user), certificate: clip(peer.certificateCommonName), address: peer.address };
}

/** Returns the `peerUrls` audit field, with any credentials removed from the URLs. */
export function peerUrlsField(urls: readonly string[]): AuditLineFields {
  const shown = urls.slice(0, PEER_URLS_MAX);
  return { peerUrls: shown.map((url) => clip(url.slice(0, 4096).replace(/\/\/.*@/s, "//"))) };
}
