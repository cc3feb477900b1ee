/** IPv4 and IPv6 addresses and networks. Parsers return undefined for anything malformed. */
import { isIP, SocketAddress } from "node:net";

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
  if (family === 4) return [24n, 16n, 8n, 0n].map((shift) => (value >> shift) & 255n).join(".");
  const address = value
    .toString(16)
    .padStart(32, "0")
    .replace(/(.{4})(?!$)/g, "$1:");
  return new SocketAddress({ address, family: "ipv6" }).address;
}

/** Returns the CIDR block with this prefix length that contains the address `value`. */
export function cidrOf(family: Family, value: bigint, prefixLength: number): Cidr {
  const size = blockSize(family, prefixLength);
  const first = value - (value % size);
  const address = formatAddress(family, first);
  const text = `${address}/${prefixLength}`;
  return { family, first, last: first + size - 1n, prefixLength, address, text };
}

function ipv4Value(text: string): bigint {
  return BigInt(text.split(".").reduce((sum, part) => sum * 256 + Number(part), 0));
}

function ipv6Value(text: string): bigint {
  const [head = "", tail = ""] = text.split("::").map((half) =>
    half
      .split(":")
      .filter((group) => group !== "")
      .map((group) =>
        group.includes(".")
          ? ipv4Value(group).toString(16).padStart(8, "0")
          : group.padStart(4, "0"),
      )
      .join(""),
  );
  return BigInt(`0x${head.padEnd(32 - tail.length, "0")}${tail}`);
}

/** One address, without a prefix length or a zone. */
export function parseAddress(text: unknown, family?: Family): Cidr | undefined {
  if (typeof text !== "string" || text.includes("%")) return undefined;
  const found = isIP(text);
  if ((found !== 4 && found !== 6) || found !== (family ?? found)) return undefined;
  return cidrOf(found, found === 4 ? ipv4Value(text) : ipv6Value(text), BITS[found]);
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
  const isMulticast = family === 4 ? parsed.first >> 28n === 14n : parsed.first >> 120n === 255n;
  return isMulticast || parsed.address === "255.255.255.255" ? undefined : parsed.address;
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
