/** Suggests a name and client URLs for a member that was lost before it had published its own. */
import type { MemberRecord } from "#apply";

/** URLs with etcd's default ports, used as the model if no member has published client URLs. */
const DEFAULTS = { peerUrls: ["http://localhost:2380"], clientUrls: ["http://localhost:2379"] };

function partsOf([url = ""]: readonly string[]) {
  const [, scheme, host, port] = /^(https?):\/\/(.+):(\d+)$/.exec(url) ?? [];
  return host === undefined ? undefined : { scheme, host, port: Number(port) };
}

/**
 * Fills in a name from the member's host name, and a client URL modeled on another member of `all`.
 * Returns the member unchanged if it has published its client URLs or does not use TCP.
 */
export function withSuggestions(member: MemberRecord, all: readonly MemberRecord[]): MemberRecord {
  const model = all.find(({ clientUrls }) => clientUrls.length > 0) ?? DEFAULTS;
  const [own, peer, client] = [member.peerUrls, model.peerUrls, model.clientUrls].map(partsOf);
  if (member.clientUrls.length > 0 || !own || !peer || !client) return member;
  const alike = all.filter(
    ({ name, peerUrls }) => name === own.host || partsOf(peerUrls)?.host === own.host,
  );
  const scheme = model === DEFAULTS ? own.scheme : client.scheme;
  return {
    ...member,
    name: member.name || (alike.length > 1 ? `${own.host}-${own.port}` : own.host),
    clientUrls: [`${scheme}://${own.host}:${own.port + client.port - peer.port}`],
  };
}
