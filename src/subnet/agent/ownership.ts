/** Decides what a host does about its own lease. A pure function of what the host knows. */
import {
  isSameOwner,
  type Lease,
  leaseKey,
  type Owner,
  type Subnets,
  subnetsOverlap,
} from "../format/lease.ts";
import type { NetworkConfig } from "../format/network-config.ts";
import { allocate, fitsConfig, occupied } from "../store/allocation.ts";
import type { Table } from "../store/table.ts";
import type { Claim } from "./state.ts";

export interface Situation {
  readonly config: NetworkConfig;
  readonly table: Table;
  readonly self: Owner;
  readonly claim: Claim | undefined;
  /** The subnets to ask for if there is no claim and they are free. */
  readonly preferred: Subnets | undefined;
  /** Containers have addresses from the claim. */
  readonly isInUse: boolean;
  /** This process has seen its present `self` in the store. */
  readonly isPublished: boolean;
  readonly mayAllocate: boolean;
  readonly random: bigint;
}

export type Decision =
  /** The store has the right record. */
  | { readonly action: "keep"; readonly lease: Lease }
  /** Write the record, over `replaces` and in place of `retires` if given. */
  | {
      readonly action: "publish";
      readonly subnets: Subnets;
      readonly isNew: boolean;
      /** This host's present record, if there is one. */
      readonly own?: Lease | undefined;
      readonly replaces?: Lease | undefined;
      readonly retires?: Lease | undefined;
    }
  /** The claim cannot stand: another host has the subnet, or the configuration excludes it. */
  | { readonly action: "yield"; readonly rival: Lease | undefined; readonly own: Lease | undefined }
  | { readonly action: "wait" }
  | { readonly action: "exhausted" };

export function decide(situation: Situation): Decision {
  const { config, table, self, claim } = situation;
  // A subnet from subnet.env or from a device is only a hint, unless containers use it.
  const isFirm = claim?.sinceMs !== undefined || situation.isInUse;
  if (claim !== undefined && isFirm) return defend(situation, claim);
  const mine = [...table.leases.values()].filter(({ publicIp }) => publicIp === self.publicIp);
  const found = mine.find(({ leaseId }) => leaseId === 0n) ?? mine[0] ?? claim;
  if (found !== undefined) return defend(situation, found);
  if (!situation.mayAllocate) return { action: "wait" };
  const subnets = allocate(config, occupied(table), situation.random, situation.preferred);
  if (subnets === undefined) return { action: "exhausted" };
  return { action: "publish", subnets, isNew: true };
}

function isOwn({ self, table, isPublished }: Situation, claim: Claim, lease: Lease): boolean {
  if (lease.publicIp !== self.publicIp) {
    // The host's address has changed since it wrote the record.
    const isSameRecord = lease.sinceMs !== undefined && lease.sinceMs === claim.sinceMs;
    return isSameRecord && lease.publicIp === claim.publicIp;
  }
  // Two running hosts with one public address must not overwrite each other forever.
  const isOtherDevice = lease.mac !== undefined && lease.mac !== self.mac;
  const isCopy = lease.isRestored || table.isSuperseded(lease, claim.sinceMs);
  return !(isPublished && isOtherDevice && !isCopy);
}

function defend(situation: Situation, claim: Claim): Decision {
  const { table, self } = situation;
  const overlapping = [...table.leases.values()].filter((lease) => subnetsOverlap(lease, claim));
  const owned = overlapping.filter((lease) => isOwn(situation, claim, lease));
  const own = owned.find(({ key }) => key === leaseKey(claim)) ?? owned[0];
  const others = overlapping.filter((lease) => !owned.includes(lease));
  const outdated = others.find((lease) => table.isSuperseded(lease, claim.sinceMs));
  // Of two overlapping keys, the one created first stays.
  const rival = others.find(
    (lease) => lease !== outdated && lease.createRevision <= (own?.createRevision ?? Infinity),
  );
  if (rival !== undefined) return { action: "yield", rival, own };
  const unchanged = situation.isInUse ? { v4: claim.v4, v6: claim.v6 } : undefined;
  const subnets = fitted(situation, claim, own) ?? unchanged;
  if (subnets === undefined) return { action: "yield", rival: undefined, own };
  const key = leaseKey(subnets);
  const isOwnWriting = own?.sinceMs !== undefined && !own.isRestored;
  if (own?.key === key && isOwnWriting && isSameOwner(own, self)) {
    return { action: "keep", lease: own };
  }
  const retires = [own, outdated].find((lease) => lease !== undefined && lease.key !== key);
  const replaces = table.leases.get(key);
  return { action: "publish", subnets, isNew: false, own, replaces, retires };
}

/** The claim's IPv4 subnet, with an IPv6 subnet added or dropped as the configuration requires. */
function fitted(situation: Situation, claim: Claim, own: Lease | undefined): Subnets | undefined {
  const { config, table, random } = situation;
  const { v4, v6 } = claim;
  if (fitsConfig(config, claim)) return { v4, v6 };
  const taken = occupied(table).filter(({ key }) => key !== own?.key);
  const subnets = allocate(config, taken, random, { v4, v6: own?.v6 });
  return subnets?.v4.text === v4.text ? subnets : undefined;
}
