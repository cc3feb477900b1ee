/**
 * Chooses the address that this host advertises by default. It prefers a local address that --join
 * lists. Otherwise it uses the source address of the route to the hosts in --join.
 */
import { createSocket } from "node:dgram";
import { existsSync, readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { errorText, isLoopback } from "#base";
import { IS_LINUX } from "#host/supervision";
import { ConfigError, TransientConfigError } from "../config/config-error.ts";
import { type Dns, type JoinEntry, SYSTEM_DNS } from "./join-addresses.ts";

export interface Network {
  readonly dns: Dns;
  /**
   * The non-temporary local address that the kernel would send from. Undefined if there is no
   * route.
   */
  sourceFor(target: string): Promise<string | undefined>;
  hasAddress(address: string): boolean;
}

/** The port for finding a source address. Any port works: connecting a UDP socket sends nothing. */
const PROBE_PORT = 2380;

/**
 * Flags of an IPv6 address, from linux/if_addr.h. 0x08 is failed, 0x20 deprecated, 0x40 tentative.
 */
const TEMPORARY = 0x01;
const UNUSABLE = TEMPORARY | 0x08 | 0x20 | 0x40;

export const SYSTEM_NETWORK: Network = {
  dns: SYSTEM_DNS,
  sourceFor: (target) => {
    const socket = createSocket(isIP(target) === 6 ? "udp6" : "udp4");
    return new Promise<string | undefined>((done) => {
      socket.on("error", () => done(undefined));
      socket.on("connect", () => done(lastingAddress(socket.address().address, readIpv6Table())));
      socket.connect(PROBE_PORT, target);
    }).finally(() => socket.close());
  },
  hasAddress: (address) =>
    Object.values(networkInterfaces()).some((list) => list?.some((one) => one.address === address)),
};

/** Normalizes an IPv6 address to the spelling that the system reports. */
function canonical(address: string): string {
  return isIP(address) === 6 ? new SocketAddress({ address, family: "ipv6" }).address : address;
}

/** Linux's list of IPv6 addresses. Empty on other systems, and if IPv6 is off. */
function readIpv6Table(): string {
  const path = "/proc/net/if_inet6";
  return IS_LINUX && existsSync(path) ? readFileSync(path, "latin1") : "";
}

/**
 * If `source` is a temporary IPv6 address (RFC 8981), returns a stable address with the same
 * interface and prefix, if there is one. Otherwise returns `source`. The kernel prefers to send
 * from temporary addresses, but they expire within days.
 */
export function lastingAddress(source: string, ipv6Table: string): string {
  const rows = [...ipv6Table.matchAll(/^(\w{32}) (\w+) \w+ \w+ (\w+) /gm)].map(
    ([, hex = "", device, flags = ""]) => ({
      address: canonical(hex.replaceAll(/.{4}(?!$)/g, "$&:")),
      subnet: `${device} ${hex.slice(0, 16)}`,
      flags: Number.parseInt(flags, 16),
    }),
  );
  const own = rows.find(({ address, flags }) => address === source && flags & TEMPORARY);
  const usable = rows.filter(({ subnet, flags }) => subnet === own?.subnet && !(flags & UNUSABLE));
  return usable.map(({ address }) => address).sort()[0] ?? source;
}

/** The addresses of the hosts in --join, and the errors of the lookups that failed. */
async function resolve(
  join: readonly JoinEntry[],
  network: Network,
): Promise<{ targets: string[]; failures: string[] }> {
  const failures: string[] = [];
  const orNothing = <T>(lookup: Promise<T[]>): Promise<T[]> =>
    lookup.catch((error: unknown) => {
      failures.push(errorText(error));
      return [];
    });
  const hostsOf = async (entry: JoinEntry): Promise<string[]> => {
    if (entry.kind !== "srv") return entry.kind === "host" ? [entry.host] : [];
    return (await orNothing(network.dns.services(entry.host))).map(({ name }) => name);
  };
  const addressesOf = async (host: string): Promise<string[]> =>
    isIP(host) === 0 ? orNothing(network.dns.addresses(host)) : [host];
  const hosts = (await Promise.all(join.map(hostsOf))).flat();
  const targets = (await Promise.all(hosts.map(addressesOf))).flat();
  return { targets, failures };
}

/** The targets that are addresses of this host, and that other hosts can use. */
function listedAmong(targets: readonly string[], network: Network): string[] {
  return targets.map(canonical).filter((one) => !isLoopback(one) && network.hasAddress(one));
}

/**
 * Returns the local address from which this host reaches the hosts in --join. Throws ConfigError.
 *
 * Loopback targets are ignored unless every entry resolves, and only to loopback addresses. A
 * host's own name often resolves to loopback before DNS is up, and the host would otherwise
 * advertise an address that no other host can reach.
 */
export async function addressToward(join: readonly JoinEntry[], network: Network): Promise<string> {
  const { targets, failures } = await resolve(join, network);
  const remote = targets.filter((target) => !isLoopback(target));
  // Prefer a local address that --join lists, since other hosts and clients already use it.
  const listed = listedAmong(targets, network);
  for (const target of remote.length === 0 && failures.length === 0 ? targets : remote) {
    const source = await network.sourceFor(target);
    if (source !== undefined && isLoopback(source) === isLoopback(target))
      return listed.includes(source) ? source : (listed[0] ?? source);
    failures.push(`no route to ${target}`);
  }
  const details = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  const why =
    join.length === 0
      ? "--join is not set;"
      : `no entry of --join resolves to another host and has a route${details}; ` +
        "start again when the network and DNS are up, or";
  const message = `cannot tell this host's address, because ${why} set --advertise-address`;
  throw join.length === 0 ? new ConfigError(message) : new TransientConfigError(message);
}

/**
 * Returns the address in --join through which this host has begun to reach the others, as when its
 * interface comes up late. A floating address does not count, since no route starts from it.
 */
async function lateAddress(
  current: string,
  join: readonly JoinEntry[],
  network: Network,
): Promise<string | undefined> {
  const { targets, failures } = await resolve(join, network);
  const listed = listedAmong(targets, network);
  if (failures.length > 0 || listed.length === 0 || listed.includes(current)) return undefined;
  const others = targets.filter((target) => !network.hasAddress(canonical(target)));
  const sources = await Promise.all(others.map((target) => network.sourceFor(target)));
  return listed.find((address) => sources.includes(address));
}

/**
 * Returns a new address to advertise if the host no longer has `current`, if `current` is a
 * loopback address, or if the host's address in --join has come up late. Returns undefined if there
 * is no better address. A change of routes alone does not change the address.
 */
export async function nextAddress(
  current: string,
  join: readonly JoinEntry[],
  network: Network,
): Promise<string | undefined> {
  if (!isLoopback(current) && network.hasAddress(current))
    return await lateAddress(current, join, network);
  try {
    const address = await addressToward(join, network);
    return address === current || isLoopback(address) ? undefined : address;
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}
