/**
 * Supports hosts that forward a client's requests. The forwarding host keeps the client's
 * certificate chain and sends it along, so that the receiving host can apply its own checks to it.
 */
import { X509Certificate } from "node:crypto";
import type { PeerInfo } from "#io";
import type { TlsMaterial } from "./tls-material.ts";

const chains = new WeakMap<PeerInfo, readonly string[]>();

export function keepChain(peer: PeerInfo, chain: readonly X509Certificate[]): void {
  chains.set(
    peer,
    chain.map(({ raw }) => raw.toString("base64")),
  );
}

/** A verified client's chain in base64, leaf first. Empty unless the port sets `keepsChains`. */
export function keptChainOf(peer: PeerInfo): readonly string[] {
  return chains.get(peer) ?? [];
}

/**
 * Returns the reason why a port that uses `material` would refuse a relayed chain, or undefined.
 * `next` is set if the port is in transition to other TLS material. The relaying host has already
 * checked dates, purposes and possession of the key in its handshake. Throws if the chain is
 * malformed.
 */
export function refusalOfChain(
  kept: readonly string[],
  material: TlsMaterial,
  next?: TlsMaterial,
): string | undefined {
  const chain = kept.map((base64) => new X509Certificate(Buffer.from(base64, "base64")));
  const [leaf] = chain;
  if (leaf === undefined) return "client didn't provide a certificate";
  const checker = next?.hasSigned(leaf) === true ? next : material;
  if (!leadsToAnchor(chain, checker)) return "its certificate is not from a trusted CA";
  return (
    checker.revocationIn(chain) ?? checker.disallowedName(leaf) ?? checker.secret?.refusalOf(leaf)
  );
}

function leadsToAnchor(chain: readonly X509Certificate[], material: TlsMaterial): boolean {
  const { anchors } = material;
  // Without configured CAs, the system's trust store applies, and a chain can be checked against
  // that store only during a handshake. Accept the chain, relying on the relaying host's handshake.
  if (anchors.length === 0) return true;
  const path = new Set(chain.slice(0, 1));
  for (const one of path) {
    if (material.hasSigned(one) || anchors.some(({ raw }) => raw.equals(one.raw))) return true;
    for (const issuer of chain) if (issuer.ca && one.verify(issuer.publicKey)) path.add(issuer);
  }
  return false;
}
