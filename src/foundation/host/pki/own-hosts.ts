/** The names and addresses under which this host can be reached. */
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";

/**
 * The most interface addresses to put in a certificate. A Kubernetes node can have an address for
 * each Service, which would make the certificate too large.
 */
const INTERFACE_ADDRESSES_MAX = 64;
const DNS_NAME = /^(\*\.)?[\w-]{1,63}(\.[\w-]{1,63})*$/;
const WILDCARD_ADDRESSES = ["0.0.0.0", "::"];

/** Normalizes a host for use in a certificate. Undefined if a certificate cannot contain it. */
export function certificateHostOf(given: string): string | undefined {
  const host = given
    .toLowerCase()
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/\.$/, "");
  if (isIP(host) === 0) return DNS_NAME.test(host) ? host : undefined;
  return WILDCARD_ADDRESSES.includes(host) ? undefined : host;
}

/**
 * Returns the hosts for this machine's certificate, without duplicates: `configured`, loopback, the
 * host name, and the addresses of the network interfaces.
 */
export function ownHosts(configured: readonly string[]): string[] {
  const all = [...configured, "localhost", "127.0.0.1", "::1", hostname(), ...interfaceAddresses()];
  return [...new Set(all.flatMap((host) => certificateHostOf(host) ?? []))];
}

function interfaceAddresses(): string[] {
  try {
    return Object.values(networkInterfaces())
      .flatMap((list = []) => list.map(({ address }) => address))
      .filter((address) => !address.startsWith("fe80:"))
      .slice(0, INTERFACE_ADDRESSES_MAX);
  } catch (error) {
    // Listing interfaces needs a netlink socket, which a sandbox may forbid. Do without them then.
    if ((error as NodeJS.ErrnoException).code === "ERR_SYSTEM_ERROR") return [];
    throw error;
  }
}
