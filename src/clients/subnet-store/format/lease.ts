/**
 * flannel's lease records: `<prefix>/subnets/10.1.2.0-24` and its JSON value. Holdfast adds one
 * field to the value, "Holdfast", which flanneld ignores.
 */
import { parseExactJson } from "#base";
import {
  type Cidr,
  type Family,
  overlaps,
  parseCidr,
  parseHostAddress,
  parseMac,
} from "./address.ts";
import { FormatError, JsonFields, required } from "./json-fields.ts";

export const LEASE_TTL_SECONDS = 86_400;
export const LEASES_PREFIX = "subnets/";

/** The subnets that one host is given. */
export interface Subnets {
  readonly v4: Cidr;
  readonly v6: Cidr | undefined;
}

/** The host that owns a subnet: its addresses and overlay network settings. */
export interface Owner {
  readonly publicIp: string;
  readonly publicIpv6?: string | undefined;
  /** Undefined for flannel's `alloc` backend, and for a reserved subnet that is not yet in use. */
  readonly backendType?: string | undefined;
  readonly vni?: number | undefined;
  readonly mac?: string | undefined;
  readonly macV6?: string | undefined;
  /**
   * Distinguishes hosts with the same address or state directory. flanneld does not set it, and a
   * stored lease may lack it.
   */
  readonly hostId?: string | undefined;
  /** The UDP port on which the host answers other hosts' connectivity checks, if it does. */
  readonly probePort?: number | undefined;
}

/** An unparsed subnet lease, as stored in etcd or in a host's local state file. */
export interface LeaseRecord {
  /** The lease's etcd key, relative to the network's prefix. */
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The etcd lease that expires the key; 0n for a reservation. */
  readonly leaseId: bigint;
}

export interface SubnetLease extends LeaseRecord, Subnets, Owner {
  /** When the owner last changed the value, by its clock. Undefined if flanneld wrote it. */
  readonly sinceMs: number | undefined;
  /**
   * Whether a host other than the owner wrote this record, either to restore it after a data loss
   * or to test whether the owner is alive.
   */
  readonly isRestored: boolean;
}

export function listSubnets({ v4, v6 }: Subnets): Cidr[] {
  return v6 === undefined ? [v4] : [v4, v6];
}

export function leaseKey(subnets: Subnets): string {
  const parts = listSubnets(subnets);
  return LEASES_PREFIX + parts.map(({ text }) => text.replace("/", "-")).join("&");
}

/** Parses the subnets in a lease's key. Throws FormatError. */
export function parseLeaseKey(key: string): Subnets {
  const [first, second] = key.slice(LEASES_PREFIX.length).replaceAll("-", "/").split("&");
  const v4 = parseCidr(first, 4);
  const v6 = parseCidr(second, 6);
  // Accept only the canonical key, or two hosts could take one subnet under different spellings.
  if (v4 !== undefined && leaseKey({ v4, v6 }) === key) return { v4, v6 };
  throw new FormatError("the key does not name a subnet, as 10.1.2.0-24 does");
}

export function describeSubnets({ v4, v6 }: Subnets): string {
  return v6 === undefined ? v4.text : `${v4.text} and ${v6.text}`;
}

export function subnetsOverlap(a: Subnets, b: Subnets): boolean {
  return overlaps(a.v4, b.v4) || (a.v6 !== undefined && b.v6 !== undefined && overlaps(a.v6, b.v6));
}

/** Parses a lease record, validating and normalizing every address. Throws FormatError. */
export function parseLease(record: LeaseRecord): SubnetLease {
  const subnets = parseLeaseKey(record.key);
  const fields = JsonFields.parse(record.value, "the value");
  const address = (name: string, family: Family): string | undefined =>
    fields.read(name, `a unicast IPv${family} address`, (text) => parseHostAddress(text, family));
  const macIn = (data: JsonFields | undefined): string | undefined =>
    data?.read("VtepMAC", "a unicast MAC address", parseMac);
  const backendType = fields.read("BackendType", "a backend name", (name) =>
    typeof name === "string" && /^[\w-]{0,32}$/.test(name) ? name : undefined,
  );
  const isVxlan = backendType === "vxlan";
  const data = isVxlan ? fields.object("BackendData") : undefined;
  const extension = fields.object("Holdfast");
  return {
    key: record.key,
    value: record.value,
    createRevision: record.createRevision,
    modRevision: record.modRevision,
    leaseId: record.leaseId,
    ...subnets,
    publicIp: required(address("PublicIP", 4), "PublicIP"),
    publicIpv6: address("PublicIPv6", 6),
    backendType: backendType || undefined,
    vni: data?.integer("VNI"),
    mac: macIn(data),
    macV6: macIn(isVxlan ? fields.object("BackendV6Data") : undefined),
    hostId: extension?.string("Host"),
    probePort: extension?.integer("ProbePort", 65_535) || undefined,
    sinceMs: extension?.integer("Since"),
    isRestored: extension?.boolean("Restored") ?? false,
  };
}

function extensionOf({ hostId, probePort }: Owner, sinceMs: number | undefined): object {
  return { Since: sinceMs, Host: hostId, ProbePort: probePort };
}

export function formatLease(owner: Owner, sinceMs?: number): string {
  const data = (mac: string | undefined): object | undefined =>
    mac === undefined ? undefined : { VNI: owner.vni, VtepMAC: mac };
  return JSON.stringify({
    PublicIP: owner.publicIp,
    PublicIPv6: owner.publicIpv6 ?? null,
    BackendType: owner.backendType,
    BackendData: data(owner.mac),
    BackendV6Data: data(owner.macV6),
    Holdfast: sinceMs === undefined ? undefined : extensionOf(owner, sinceMs),
  });
}

/** The lease's value, marked as a copy that its owner has not confirmed. */
export function formatRestored(lease: SubnetLease): string {
  const fields = parseExactJson(lease.value) as object;
  return JSON.stringify({
    ...fields,
    Holdfast: { ...extensionOf(lease, lease.sinceMs), Restored: true },
  });
}

/** Whether two hosts have the same addresses and backend data. Compares only flannel's fields. */
export function isSameOwner(a: Owner, b: Owner): boolean {
  return formatLease(a) === formatLease(b);
}
