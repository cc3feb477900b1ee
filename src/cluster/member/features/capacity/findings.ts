/**
 * Builds the health findings about limits that a member has reached or is near: its quota, disk and
 * memory. Pure.
 */
import {
  humanBytes,
  quote,
  bytesFromLatin1,
  MEMORY_WARNED_SHARE,
  NEARLY_USED_SHARE,
  secondsText,
} from "#base";
import type { DiskSpaceFound } from "#io";
import { diagnose, type Finding, type CompactionFacts, type Place, type SyncDelay } from "#runbook";
import type { PrefixSize } from "./prefix-sizes.ts";

/**
 * A disk is reported as nearly full when its free space is less than the store's size plus this
 * many times the reserved space. NOSPACE is raised only when just the reserved space is left, so
 * the operator has time to act.
 */
const DISK_RESERVES = 2;

export interface CapacityFacts {
  readonly name: string;
  readonly place: Place | undefined;
  readonly history: CompactionFacts;
  /** Whether this member's NOSPACE alarm is active. */
  readonly hasNoSpace: boolean;
  /** Whether an operator raised it. */
  readonly isManual?: boolean;
  /** Whether any member's NOSPACE alarm stops puts in the whole cluster. */
  readonly refusesPuts: boolean;
  /** The largest key prefixes, if they are known and the reader may see keys. */
  readonly prefixes?: readonly PrefixSize[] | undefined;
  /** Whether free disk space is all that the alarm needs to clear. */
  readonly isDiskOnlyCause?: boolean;
  readonly isReplica?: boolean;
  /** Sizes in bytes. `inUse` is what the quota counts. A quota of 0 means no limit. */
  readonly store: { readonly total: number; readonly inUse: number; readonly quotaBytes: number };
  /** Whether the disk of the WAL or of the store has less free space than its reserve. */
  readonly isDiskLow: boolean;
  /** The free space that a snapshot needs, if snapshots fail for lack of it. */
  readonly snapshotBytes?: number | undefined;
  /** The store's disk; undefined until it has been measured. */
  readonly disk: (DiskSpaceFound & { readonly reserveBytes: number }) | undefined;
  /**
   * Undefined without a memory limit. `stateShare` is the fraction of the state's budget that keys,
   * revisions and leases use.
   */
  readonly memory:
    | { readonly limitBytes: number; readonly usedBytes: number; readonly stateShare: number }
    | undefined;
  readonly slowSyncSeconds: number | undefined;
  readonly waitsFor?: SyncDelay;
}

export function capacityFindings(facts: CapacityFacts): Finding[] {
  const { name, place, store, disk, memory, slowSyncSeconds, waitsFor } = facts;
  const found = spaceFindings(facts);
  if (memory !== undefined && memory.usedBytes > MEMORY_WARNED_SHARE * memory.limitBytes) {
    const percent = percentOf(memory.usedBytes / memory.limitBytes);
    const limit = humanBytes(memory.limitBytes);
    found.push(diagnose("memory-nearly-used", { name, percent, limit }));
  }
  if (disk !== undefined && store.quotaBytes > disk.totalBytes) {
    const sizes = { quota: humanBytes(store.quotaBytes), disk: humanBytes(disk.totalBytes) };
    found.push(diagnose("quota-exceeds-disk", { name, place, ...sizes }));
  }
  if (slowSyncSeconds !== undefined) {
    found.push(diagnose("slow-disk", { name, place, p99: secondsText(slowSyncSeconds), waitsFor }));
  }
  return found;
}

function spaceFindings(facts: CapacityFacts): Finding[] {
  const { name, place, hasNoSpace, disk, snapshotBytes } = facts;
  // The store and the alarms of a member that waits for a snapshot are out of date.
  if (snapshotBytes !== undefined && disk !== undefined) {
    const sizes = { free: humanBytes(disk.freeBytes), needed: humanBytes(snapshotBytes) };
    return [diagnose("snapshot-does-not-fit", { name, place, ...sizes })];
  }
  return hasNoSpace && facts.isDiskOnlyCause !== true ? causesOfNoSpace(facts) : nearLimits(facts);
}

/**
 * A finding for each limit that would raise NOSPACE again. If there is none, one finding says who
 * or what raised it.
 */
function causesOfNoSpace(facts: CapacityFacts): Finding[] {
  const { name, place, history, store, isDiskLow, memory, refusesPuts } = facts;
  const prefixes = facts.prefixes?.map(({ prefix, bytes }) => ({
    prefix: quote(bytesFromLatin1(prefix)),
    size: humanBytes(bytes),
  }));
  const clearsItself = facts.isManual === true ? undefined : (true as const);
  const about = { name, place, ...history, prefixes, clearsItself };
  const share = store.quotaBytes === 0 ? 0 : store.inUse / store.quotaBytes;
  const found = [
    ...((memory?.stateShare ?? 0) > NEARLY_USED_SHARE ? [diagnose("key-index-full", about)] : []),
    ...(share >= NEARLY_USED_SHARE ? [diagnose("quota-exceeded", about)] : []),
    ...(isDiskLow ? [diagnose("disk-full", { name, place, refusesPuts })] : []),
  ];
  if (found.length > 0) return found;
  if (facts.isManual === true) return [diagnose("nospace-raised-by-hand", { name })];
  return [diagnose("quota-exceeded", { ...about, percent: percentOf(share) })];
}

function nearLimits(facts: CapacityFacts): Finding[] {
  const { name, place, history, store, disk, memory, isReplica, isDiskLow, refusesPuts } = facts;
  const found: Finding[] = [];
  if (memory !== undefined && memory.stateShare > NEARLY_USED_SHARE) {
    const percent = percentOf(memory.stateShare);
    found.push(diagnose("key-index-nearly-full", { name, percent, ...history }));
  }
  const neededBytes = store.total + DISK_RESERVES * (disk?.reserveBytes ?? 0);
  if (isReplica === true && isDiskLow) {
    found.push(diagnose("disk-full", { name, place, isReplica }));
  } else if (facts.hasNoSpace) {
    found.push(diagnose("disk-full", { name, place, refusesPuts }));
  } else if (disk !== undefined && disk.freeBytes < neededBytes) {
    const sizes = { free: humanBytes(disk.freeBytes), needed: humanBytes(neededBytes) };
    found.push(diagnose("disk-nearly-full", { name, place, ...sizes }));
  }
  return found;
}

function percentOf(share: number): number {
  return Math.round(share * 100);
}
