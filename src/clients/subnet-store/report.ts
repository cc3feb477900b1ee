/**
 * Builds the report on a flannel network that `holdfast subnet list` shows. The report is also the
 * command's JSON output, so it holds only plain data.
 */
import type { Client } from "#client";
import { attempt, FormatError } from "./format/json-fields.ts";
import { type SubnetLease, subnetsOverlap } from "./format/lease.ts";
import { parseNetworkConfig, poolSize } from "./format/network-config.ts";
import { DEFAULT_PREFIX, EtcdStore } from "./etcd-store.ts";
import { CONFIG_KEY, GRACE_KEY, SubnetTable } from "./table.ts";

/** The maximum number of concurrent requests for the remaining TTL of leases. */
const PARALLEL_MAX = 64;

export interface LeaseReport {
  readonly subnet: string;
  readonly ipv6Subnet: string | null;
  readonly publicIP: string;
  readonly publicIPv6: string | null;
  readonly backend: string | null;
  readonly vtepMAC: string | null;
  readonly reserved: boolean;
  /** The time until the lease expires; null for a reservation, which never expires. */
  readonly ttlSeconds: number | null;
  /**
   * Whether the lease was restored from another host's cache, and is not yet confirmed by its
   * owner.
   */
  readonly restored: boolean;
  /** The subnets of other leases that overlap this one. */
  readonly overlaps: readonly string[];
}

export interface NetworkReport {
  readonly revision: number;
  /** Null if the configuration is missing or invalid; `configError` then says which. */
  readonly config: {
    readonly network: string;
    readonly ipv6Network: string | null;
    readonly backend: string;
    /** How many IPv4 subnets can be handed out. */
    readonly capacity: number;
  } | null;
  readonly configError: string | null;
  /**
   * After etcd loses data, no new subnets are handed out for a while, so that hosts can restore
   * their leases. This is the time left in that period, or null outside it.
   */
  readonly graceSeconds: number | null;
  /** The subnet leases, sorted by IPv4 address. */
  readonly leases: readonly LeaseReport[];
  readonly malformed: readonly { readonly key: string; readonly error: string }[];
}

function reportConfig(text: string | undefined): Pick<NetworkReport, "config" | "configError"> {
  if (text === undefined) return { config: null, configError: "no network configuration" };
  const parsed = attempt(() => parseNetworkConfig(text));
  if (parsed instanceof FormatError) return { config: null, configError: parsed.message };
  const config = {
    network: parsed.v4.network.text,
    ipv6Network: parsed.v6?.network.text ?? null,
    backend: parsed.backend.type,
    capacity: Number(poolSize(parsed.v4)),
  };
  return { config, configError: null };
}

function reportLease(
  lease: SubnetLease,
  all: readonly SubnetLease[],
  ttlSeconds: number | null,
): LeaseReport {
  const rivals = all.filter((other) => other !== lease && subnetsOverlap(other, lease));
  return {
    subnet: lease.v4.text,
    ipv6Subnet: lease.v6?.text ?? null,
    publicIP: lease.publicIp,
    publicIPv6: lease.publicIpv6 ?? null,
    backend: lease.backendType ?? null,
    vtepMAC: lease.mac ?? null,
    reserved: lease.leaseId === 0n,
    ttlSeconds,
    restored: lease.isRestored,
    overlaps: rivals.map(({ v4 }) => v4.text),
  };
}

/** Reads and parses the network under `prefix`. The client stays open. */
export function readNetwork(client: Client, prefix = DEFAULT_PREFIX): Promise<NetworkReport> {
  return reportNetwork(new EtcdStore(client, prefix));
}

export async function reportNetwork(store: EtcdStore): Promise<NetworkReport> {
  const table = new SubnetTable(await store.list());
  const leases = [...table.leases.values()].sort((a, b) => Number(a.v4.first - b.v4.first));
  const grace = table.entries.get(GRACE_KEY);
  const ids = [...new Set([...leases, ...(grace ? [grace] : [])].map(({ leaseId }) => leaseId))];
  const ttls = new Map<bigint, number>();
  for (let start = 0; start < ids.length; start += PARALLEL_MAX) {
    const batch = ids.slice(start, start + PARALLEL_MAX).filter((id) => id !== 0n);
    await Promise.all(batch.map(async (id) => ttls.set(id, (await store.timeToLive(id)) ?? 0)));
  }
  return {
    revision: table.revision,
    ...reportConfig(table.entries.get(CONFIG_KEY)?.value),
    graceSeconds: grace ? (ttls.get(grace.leaseId) ?? 0) : null,
    leases: leases.map((lease) => reportLease(lease, leases, ttls.get(lease.leaseId) ?? null)),
    malformed: [...table.malformed].map(([key, error]) => ({ key, error })),
  };
}
