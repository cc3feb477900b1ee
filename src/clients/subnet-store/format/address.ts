/** IPv4 and IPv6 addresses and networks. Parsers return undefined for anything malformed. */
import { isIP } from "node:net";
import ipaddr from "ipaddr.js";

export type Family = 4 | 6;

/** A CIDR block. A single address is a block with the full prefix length. */
export interface Cidr {
  readonly family: Family;
  readonly first: bigint;
  readonly last: bigint;
  readonly prefixLength: number;
  /** The first address, in canonical form. */
  readonly address: string;
  /** CIDR notation, such as "10.1.2.0/24". */
  readonly text: string;
}

const BITS = { 4: 32, 6: 128 } as const;

export function blockSize(family: Family, prefixLength: number): bigint {
  return 1n << BigInt(BITS[family] - prefixLength);
}

export function formatAddress(family: Family, value: bigint): string {
  const hex = value.toString(16).padStart(BITS[family] / 4, "0");
  return ipaddr.fromByteArray([...Buffer.from(hex, "hex")]).toString();
}

/** Returns the CIDR block with this prefix length that contains the address `value`. */
export function cidrOf(family: Family, value: bigint, prefixLength: number): Cidr {
  const size = blockSize(family, prefixLength);
  const first = value - (value % size);
  const address = formatAddress(family, first);
  const text = `${address}/${prefixLength}`;
  return { family, first, last: first + size - 1n, prefixLength, address, text };
}

/**
 * One address, without a prefix length or a zone. Node.js checks the syntax, because ipaddr.js also
 * takes octal and short forms, and reads the obsolete "::1.2.3.4" as another address.
 */
export function parseAddress(text: unknown, family?: Family): Cidr | undefined {
  if (typeof text !== "string" || /%|^::\d+\./.test(text)) return undefined;
  const found = isIP(text);
  if ((found !== 4 && found !== 6) || found !== (family ?? found)) return undefined;
  const hex = Buffer.from(ipaddr.parse(text).toByteArray()).toString("hex");
  return cidrOf(found, BigInt(`0x${hex}`), BITS[found]);
}

/** Parses CIDR notation, and clears the host bits: "10.1.2.1/24" gives the block 10.1.2.0/24. */
export function parseCidr(text: unknown, family?: Family): Cidr | undefined {
  const match = typeof text === "string" ? /^([^/]+)\/(\d{1,3})$/.exec(text) : null;
  const address = parseAddress(match?.[1], family);
  const prefixLength = Number(match?.[2]);
  if (address === undefined || prefixLength > address.prefixLength) return undefined;
  return cidrOf(address.family, address.first, prefixLength);
}

export function contains(outer: Cidr, inner: Cidr): boolean {
  return outer.family === inner.family && outer.first <= inner.first && inner.last <= outer.last;
}

export function overlaps(a: Cidr, b: Cidr): boolean {
  return a.family === b.family && a.first <= b.last && b.first <= a.last;
}

/** Parses a host's IP address. Rejects unspecified, multicast and broadcast addresses. */
export function parseHostAddress(text: unknown, family: Family): string | undefined {
  const parsed = parseAddress(text, family);
  if (parsed === undefined || parsed.first === 0n) return undefined;
  const range = ipaddr.parse(parsed.address).range();
  return range === "multicast" || range === "broadcast" ? undefined : parsed.address;
}

/**
 * Parses a unicast MAC address into lower case. Rejects the all-zero address, which VXLAN reserves
 * for traffic to unknown destinations.
 */
export function parseMac(text: unknown): string | undefined {
  if (typeof text !== "string" || !/^[\da-f][02468ace](:[\da-f]{2}){5}$/i.test(text)) {
    return undefined;
  }
  return text === "00:00:00:00:00:00" ? undefined : text.toLowerCase();
}
