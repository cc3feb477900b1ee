/** Picks free subnets. */
import { blockSize, type Cidr, cidrOf, type Family, overlaps } from "./format/address.ts";
import { attempt, FormatError } from "./format/json-fields.ts";
import { parseLeaseKey, type Subnets } from "./format/lease.ts";
import { isInPool, type NetworkConfig, type Pool, poolSize } from "./format/network-config.ts";
import type { SubnetTable } from "./table.ts";

/** The subnets that lease keys occupy, including keys whose value is malformed. */
export function occupied(table: SubnetTable): (Subnets & { readonly key: string })[] {
  const damaged = [...table.malformed.keys()].flatMap((key) => {
    const subnets = attempt(() => parseLeaseKey(key));
    return subnets instanceof FormatError ? [] : [{ ...subnets, key }];
  });
  return [...table.leases.values(), ...damaged];
}

function subnetAt(pool: Pool, index: bigint): Cidr {
  const { family } = pool.network;
  return cidrOf(family, pool.min + index * blockSize(family, pool.subnetLength), pool.subnetLength);
}

/** Picks a free subnet uniformly at random, so that hosts that start together seldom collide. */
function pickFree(pool: Pool, taken: readonly Cidr[], random: bigint): Cidr | undefined {
  const size = blockSize(pool.network.family, pool.subnetLength);
  const total = poolSize(pool);
  const gaps: { readonly start: bigint; readonly length: bigint }[] = [];
  let next = 0n;
  for (const { first, last } of taken.toSorted((a, b) => Number(a.first - b.first))) {
    if (last < pool.min || first >= pool.max + size) continue;
    const start = (first - pool.min) / size;
    if (start > next) gaps.push({ start: next, length: start - next });
    const end = (last - pool.min) / size + 1n;
    if (end > next) next = end;
  }
  if (next < total) gaps.push({ start: next, length: total - next });
  const free = gaps.reduce((sum, { length }) => sum + length, 0n);
  let offset = free === 0n ? 0n : random % free;
  for (const { start, length } of gaps) {
    if (offset < length) return subnetAt(pool, start + offset);
    offset -= length;
  }
  return undefined;
}

/**
 * Picks subnets for one host that overlap neither `taken` nor `avoided`. Uses `preferred` if it is
 * free. Returns undefined if no subnet is free.
 */
export function allocate(
  config: NetworkConfig,
  taken: readonly Subnets[],
  random: bigint,
  preferred?: Subnets,
  avoided: readonly Cidr[] = [],
): Subnets | undefined {
  const choose = (pool: Pool, used: Cidr[], candidates: (Cidr | undefined)[]): Cidr | undefined =>
    candidates.find(
      (candidate) => isInPool(pool, candidate) && !used.some((other) => overlaps(other, candidate)),
    ) ?? pickFree(pool, used, random);
  const avoidedIn = (family: Family): Cidr[] => avoided.filter((one) => one.family === family);
  const usedV4 = [...taken.map((subnets) => subnets.v4), ...avoidedIn(4)];
  const v4 = choose(config.v4, usedV4, [preferred?.v4]);
  if (v4 === undefined) return undefined;
  if (config.v6 === undefined) return { v4, v6: undefined };
  // Prefer the nth IPv6 subnet for the nth IPv4 subnet. Hosts that race for one IPv4 subnet then
  // write the same lease key, so only one of them succeeds.
  const index = (v4.first - config.v4.min) / blockSize(4, v4.prefixLength);
  const twin = index < poolSize(config.v6) ? subnetAt(config.v6, index) : undefined;
  const usedV6 = [...taken.flatMap((subnets) => subnets.v6 ?? []), ...avoidedIn(6)];
  const v6 = choose(config.v6, usedV6, [preferred?.v6, twin]);
  return v6 === undefined ? undefined : { v4, v6 };
}

export function fitsConfig(config: NetworkConfig, { v4, v6 }: Subnets): boolean {
  const fitsV6 = config.v6 === undefined ? v6 === undefined : isInPool(config.v6, v6);
  return isInPool(config.v4, v4) && fitsV6;
}
