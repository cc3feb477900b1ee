/** Decides whether this host should keep, write or release its subnet lease. Does no I/O. */
import {
  allocate,
  type Cidr,
  fitsConfig,
  formatLease,
  type SubnetLease,
  leaseKey,
  listSubnets,
  type NetworkConfig,
  occupied,
  type Owner,
  parseAddress,
  type Subnets,
  subnetsOverlap,
  type SubnetTable,
} from "#subnet-store";
import { findHarmed, type HostNetwork } from "../kernel/host-networks.ts";
import type { OwnerState } from "./owner-check.ts";
import type { Claim } from "./state.ts";

export interface OwnershipFacts {
  readonly config: NetworkConfig;
  readonly table: SubnetTable;
  readonly self: Owner;
  readonly claim: Claim | undefined;
  /** The subnets to ask for, if they are free and this host has none yet. */
  readonly preferred: Subnets | undefined;
  /** Whether containers have addresses in the claimed subnets. */
  readonly isInUse: boolean;
  /** Whether this process has seen a stored lease with this host's current addresses (`self`). */
  readonly isPublished: boolean;
  /** Whether this process has ever held the lease on the claimed subnets. */
  readonly isHeld: boolean;
  /**
   * Returns whether the host that wrote a lease is running, or "unknown" if that has not been
   * checked.
   */
  readonly ownerOf: (lease: SubnetLease) => OwnerState;
  /** Returns the host's networks, which no lease may overlap, given its container subnets `own`. */
  readonly hostNetworks: (own: Subnets | undefined) => readonly HostNetwork[];
  readonly mayAllocate: boolean;
  readonly random: bigint;
}

export type Decision =
  /** Keep the lease: its record in the store is already correct. */
  | { readonly action: "keep"; readonly lease: SubnetLease }
  /** Write the lease record, overwriting `replaces` and deleting `retires` if they are given. */
  | {
      readonly action: "publish";
      readonly subnets: Subnets;
      readonly isNew: boolean;
      /** This host's present record, if there is one. */
      readonly own?: SubnetLease | undefined;
      readonly replaces?: SubnetLease | undefined;
      readonly retires?: SubnetLease | undefined;
    }
  /** Give the subnet up: another host has it, or it conflicts with the configuration or a LAN. */
  | {
      readonly action: "yield";
      readonly rival: SubnetLease | undefined;
      readonly own: SubnetLease | undefined;
    }
  /**
   * The lease may belong to this host or to a clone of it. Check whether another running host wrote
   * it.
   */
  | { readonly action: "verify"; readonly lease: SubnetLease }
  /** Another running host has a lease with this host's public address. */
  | { readonly action: "blocked"; readonly twin: SubnetLease }
  | { readonly action: "wait" }
  | { readonly action: "exhausted" };

export function decide(situation: OwnershipFacts): Decision {
  const { config, table, self, claim } = situation;
  // A subnet that was merely found in subnet.env or on a network device is only a hint. The host
  // insists on a subnet only if it has leased it before, or if containers use it.
  const isFirm = claim?.sinceMs !== undefined || situation.isInUse;
  if (claim !== undefined && isFirm) return defend(situation, claim);
  const mine = [...table.leases.values()].filter(({ publicIp }) => publicIp === self.publicIp);
  const twin = mine.find((lease) => situation.ownerOf(lease) === "running");
  if (twin !== undefined) return { action: "blocked", twin };
  const found = mine.find(({ leaseId }) => leaseId === 0n) ?? mine[0] ?? claim;
  if (found !== undefined) return defend(situation, found);
  if (!situation.mayAllocate) return { action: "wait" };
  const { random, preferred } = situation;
  const subnets = allocate(
    config,
    occupied(table),
    random,
    preferred,
    avoided(situation, undefined),
  );
  if (subnets === undefined) return { action: "exhausted" };
  return { action: "publish", subnets, isNew: true };
}

/** The ranges that a subnet must not overlap: this host's networks and other hosts' addresses. */
function avoided({ table, hostNetworks }: OwnershipFacts, own: Subnets | undefined): Cidr[] {
  const peers = [...table.leases.values()].flatMap((lease) => [lease.publicIp, lease.publicIpv6]);
  return [
    ...hostNetworks(own).flatMap(({ cidr, isEnclosing }) => (own && isEnclosing ? [] : [cidr])),
    ...peers.flatMap((address) => parseAddress(address) ?? []),
  ];
}

/** Whether the saved subnets were leased by another machine, as when its state was copied here. */
export function isInherited(claim: Claim, self: Pick<Owner, "publicIp" | "hostId">): boolean {
  if (claim.publicIp === undefined || self.hostId === undefined) return false;
  return claim.hostId === undefined
    ? claim.publicIp !== self.publicIp
    : claim.hostId !== self.hostId;
}

/**
 * Infers from a lease's contents who wrote it. An "unsure" lease is treated as this host's, unless
 * a check finds that its writer is still running.
 */
function authorOf(
  situation: OwnershipFacts,
  claim: Claim,
  lease: SubnetLease,
): "self" | "other" | "unsure" {
  const { self, table, isPublished } = situation;
  const isOccupied = situation.isInUse || situation.isHeld;
  const isObserver = self.hostId === undefined;
  if (lease.publicIp !== self.publicIp) {
    // Either the host's address has changed since it wrote the record, or this is a clone.
    const isClaimed = lease.publicIp === claim.publicIp && lease.sinceMs === claim.sinceMs;
    if (isObserver) return isClaimed ? "self" : "other";
    const isSameHost = (lease.hostId ?? (isClaimed ? claim.hostId : undefined)) === self.hostId;
    if (!isClaimed || lease.sinceMs === undefined) {
      return isSameHost && !table.isSuperseded(lease, claim.sinceMs) ? "unsure" : "other";
    }
    return isSameHost && isOccupied ? "self" : "unsure";
  }
  const isOtherDevice = lease.mac !== undefined && lease.mac !== self.mac;
  // Return "unsure" only for a lease that a Holdfast agent wrote. That result starts a check in
  // which the writer must confirm its lease, and nothing would confirm a reservation or a lease
  // written by flanneld.
  if (!isObserver && lease.sinceMs !== undefined && lease.hostId !== self.hostId) {
    return lease.hostId === undefined && isOccupied && !isOtherDevice ? "self" : "unsure";
  }
  // If the lease that this host published now has a different MAC address, treat it as another
  // host's. Otherwise two hosts with one public address would overwrite each other forever.
  const isCopy = lease.isRestored || table.isSuperseded(lease, claim.sinceMs);
  return isPublished && isOtherDevice && !isCopy ? "other" : "self";
}

function defend(situation: OwnershipFacts, claim: Claim): Decision {
  const { table, self, ownerOf } = situation;
  const overlapping = [...table.leases.values()].filter((lease) => subnetsOverlap(lease, claim));
  const isUnsure = (lease: SubnetLease): boolean => authorOf(situation, claim, lease) === "unsure";
  const unchecked = overlapping.find((lease) => isUnsure(lease) && ownerOf(lease) === "unknown");
  if (unchecked !== undefined) return { action: "verify", lease: unchecked };
  const owned = overlapping.filter((lease) =>
    isUnsure(lease) ? ownerOf(lease) === "gone" : authorOf(situation, claim, lease) === "self",
  );
  const own = owned.find(({ key }) => key === leaseKey(claim)) ?? owned[0];
  const others = overlapping.filter((lease) => !owned.includes(lease));
  const outdated = others.find(
    (lease) => table.isSuperseded(lease, claim.sinceMs) && ownerOf(lease) !== "running",
  );
  // If two leases overlap, the one created first wins.
  const rival = others.find(
    (lease) => lease !== outdated && lease.createRevision <= (own?.createRevision ?? Infinity),
  );
  if (rival !== undefined) return { action: "yield", rival, own };
  // This host's saved state was copied from another machine, and the store has no lease for it,
  // perhaps after a data loss. Wait, so that the original machine can publish its lease first.
  if (own === undefined && isInherited(claim, self) && !situation.mayAllocate)
    return { action: "wait" };
  const unchanged = situation.isInUse ? { v4: claim.v4, v6: claim.v6 } : undefined;
  const subnets = fitted(situation, claim, own) ?? unchanged;
  if (subnets === undefined) return { action: "yield", rival: undefined, own };
  const key = leaseKey(subnets);
  const isOwnWriting = own?.sinceMs !== undefined && !own.isRestored;
  if (own?.key === key && isOwnWriting && formatLease(own, 0) === formatLease(self, 0)) {
    return { action: "keep", lease: own };
  }
  const retires = [own, outdated].find((lease) => lease !== undefined && lease.key !== key);
  const replaces = table.leases.get(key);
  return { action: "publish", subnets, isNew: false, own, replaces, retires };
}

/** The host's IPv4 subnet, with an IPv6 subnet added or dropped as the configuration requires. */
function fitted(
  situation: OwnershipFacts,
  claim: Claim,
  own: SubnetLease | undefined,
): Subnets | undefined {
  const { config, table, random } = situation;
  const { v4, v6 } = claim;
  const isHarmless = findHarmed(situation.hostNetworks(claim), listSubnets(claim)) === undefined;
  if (fitsConfig(config, claim)) return isHarmless ? { v4, v6 } : undefined;
  const taken = occupied(table).filter(({ key }) => key !== own?.key);
  const subnets = allocate(config, taken, random, { v4, v6: own?.v6 }, avoided(situation, claim));
  return subnets?.v4.text === v4.text ? subnets : undefined;
}

/**
 * Finds another host's lease that has one of this host's MAC addresses. In such a conflict, the
 * host with the older lease keeps the address.
 */
export function findMacHolder(
  table: SubnetTable,
  self: Owner,
  claim: Claim | undefined,
): SubnetLease | undefined {
  const own = claim && table.leases.get(leaseKey(claim));
  const isOlder = ({ createRevision, key }: SubnetLease): boolean =>
    own === undefined ||
    (createRevision === own.createRevision ? key < own.key : createRevision < own.createRevision);
  return [...table.leases.values()].find(
    (lease) =>
      ((self.mac !== undefined && lease.mac === self.mac) ||
        (self.macV6 !== undefined && lease.macV6 === self.macV6)) &&
      lease.publicIp !== self.publicIp &&
      !(claim && subnetsOverlap(lease, claim)) &&
      isOlder(lease),
  );
}

/**
 * Finds an earlier lease that has the same public address as `own` but a different host ID. The
 * lease may be left over from a machine that no longer runs.
 */
export function findAddressTwin(table: SubnetTable, own: SubnetLease): SubnetLease | undefined {
  return [...table.leases.values()].find(
    ({ publicIp, hostId, sinceMs }) =>
      publicIp === own.publicIp &&
      hostId !== own.hostId &&
      (sinceMs ?? Infinity) <= (own.sinceMs ?? 0),
  );
}
