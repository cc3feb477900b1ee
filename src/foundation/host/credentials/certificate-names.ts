/**
 * Matches host names and addresses against a certificate. It follows Go's rules, as etcd does,
 * which are stricter than OpenSSL's.
 */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** Subject alternative names of one type. Node escapes any comma inside a name. */
function alternativeNames(certificate: X509Certificate, type: "DNS" | "IP Address"): string[] {
  return (certificate.subjectAltName ?? "")
    .split(", ")
    .filter((entry) => entry.startsWith(`${type}:`))
    .map((entry) => entry.slice(type.length + 1))
    .map((name) => (name.startsWith('"') ? (JSON.parse(name) as string) : name));
}

/** The certificate's common name. If the subject has several, the last one is returned. */
export function commonNameOf(certificate: X509Certificate): string {
  const names = certificate.toLegacyObject().subject?.CN as string | string[] | undefined;
  return (Array.isArray(names) ? names.at(-1) : names) ?? "";
}

/**
 * Whether a subject alternative name matches `host`, a DNS name or an IP address. The common name
 * is ignored, and a wildcard must be the whole leftmost label.
 */
export function isValidForHost(certificate: X509Certificate, host: string): boolean {
  const address = host.replace(/^\[(.*)\]$/, "$1");
  if (isIP(address) !== 0) return certificate.checkIP(address.replace(/%.*/, "")) !== undefined;
  const wanted = host.toLowerCase().replace(/\.$/, "");
  const asWildcard = wanted.replace(/^[a-z0-9_-]+(?=\.)/, "*");
  return alternativeNames(certificate, "DNS")
    .map((name) => name.toLowerCase())
    .some((name) => name === wanted || name === asWildcard);
}

/** Forward and reverse DNS lookups. Both methods reject if the lookup fails. */
export interface NameResolver {
  addressesOf(name: string): Promise<readonly string[]>;
  namesOf(address: string): Promise<readonly string[]>;
}

/**
 * etcd's check of a peer that connects: its source address must be an IP address in its
 * certificate, or belong to a DNS name in it by forward or reverse lookup. A certificate with
 * neither kind of name passes. Resolves to the reason for a refusal, or undefined.
 */
export async function addressMismatch(
  certificate: X509Certificate,
  remoteAddress: string,
  resolver: NameResolver,
): Promise<string | undefined> {
  const address = remoteAddress.replace(/^::ffff:(?=\d+\.)/, "");
  const addresses = alternativeNames(certificate, "IP Address");
  const dnsNames = alternativeNames(certificate, "DNS");
  if (addresses.length + dnsNames.length === 0) return undefined;
  if (isValidForHost(certificate, address)) return undefined;
  const failures: string[] = [];
  if (dnsNames.length > 0 && (await isInDns(address, dnsNames, resolver, failures))) {
    return undefined;
  }
  const lookups = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  return (
    `certificate is valid for ${[...addresses, ...dnsNames].join(", ")}, ` +
    `not ${address}${lookups}; ` +
    "add the peer's source address to its certificate, or set --peer-skip-client-san-verification"
  );
}

async function isInDns(
  address: string,
  dnsNames: readonly string[],
  resolver: NameResolver,
  failures: string[],
): Promise<boolean> {
  const orNothing = (error: Error): readonly string[] => {
    failures.push(error.message);
    return [];
  };
  const exact = dnsNames.filter((name) => !name.startsWith("*."));
  const suffixes = dnsNames.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  // Look up all names in parallel and stop at the first match, so that a slow lookup does not delay
  // the result.
  const isForwardMatch = await new Promise<boolean>((resolve) => {
    const lookups = exact.map(async (name) => {
      if ((await resolver.addressesOf(name).catch(orNothing)).includes(address)) resolve(true);
    });
    void Promise.all(lookups).then(() => resolve(false));
  });
  if (isForwardMatch) return true;
  return (await resolver.namesOf(address).catch(orNothing))
    .map((name) => name.replace(/\.$/, ""))
    .some((name) => exact.includes(name) || suffixes.some((suffix) => name.endsWith(suffix)));
}
