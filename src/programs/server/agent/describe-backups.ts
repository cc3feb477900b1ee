/**
 * Summarizes a host's backups for the other hosts, so that the host with the newest backups is
 * chosen to restore the cluster.
 */
import { basename } from "node:path";
import {
  type BackupLocation,
  BackupRefused,
  chooseTimeline,
  endOf,
  hasBackups,
  listBackups,
  chainsOf,
  locatePlan,
  readBackupTimelines,
} from "#backup";
import { closing } from "#base";
import type { HostBackups } from "#fleet";
import { hostDisk } from "#host";
import { abridged } from "#lineage";
import { checksumIn } from "#snapshot";

/** The most earlier incarnations of the cluster that a summary of backups lists. */
const EARLIER_MAX = 32;
/** The most spans of the backups' lineage that a summary includes. */
const SPANS_MAX = 64;

/** Summarizes a location's backups; undefined if there are none. Rejects if it cannot be read. */
export async function describeBackups(location: BackupLocation): Promise<HostBackups | undefined> {
  const listing = await listBackups(location.store);
  if (!(await hasBackups(location, listing))) return undefined;
  const all = await readBackupTimelines(location, listing);
  // If the backups hold several timelines and none supersedes all others, describe the last one.
  // `locatePlan` below then adds the reason why a restore would be refused.
  const last = chooseTimeline(all).chosen ?? all.at(-1);
  const originals = (last?.markers ?? []).filter(({ relation }) => relation === "copies");
  const others = all.filter((one) => !one.lacksSnapshot).map((one) => one.incarnation);
  const earlier = [...new Set([...(last?.files?.ancestors ?? []), ...others.reverse()])].filter(
    (id) => id !== last?.incarnation && !originals.some(({ timeline }) => timeline === id),
  );
  const chains = last === undefined ? [] : chainsOf(last, listing);
  const files = chains.flatMap(({ snapshots, segments }) => [...snapshots, ...segments]);
  const found = {
    incarnation: last?.incarnation ?? "",
    earlier: earlier.slice(0, EARLIER_MAX),
    directory: basename(chains[0]?.directory ?? ""),
    revision: last?.revision ?? 0,
    index: files.reduce((most, file) => Math.max(most, endOf(file)), 0),
    ...(last?.lineage && { lineage: abridged(last.lineage, SPANS_MAX) }),
    isShared: location.local === undefined,
  };
  try {
    await locatePlan(location, {}, listing);
    return found;
  } catch (error) {
    if (!(error instanceof BackupRefused)) throw error;
    return { ...found, refusal: error.message };
  }
}

/**
 * Describes a snapshot file by its checksum, so that hosts can detect that they were given
 * different files, and refuse to restore.
 */
export async function describeSnapshot(path: string): Promise<HostBackups> {
  const checksum = await closing(hostDisk.open(path, "read"), checksumIn);
  const id = checksum?.toString("hex", 0, 8) ?? "none";
  return {
    ...{ incarnation: `snapshot ${id}`, earlier: [], revision: 0, index: 0, isShared: true },
    directory: `a snapshot with the checksum ${id}`,
    ...(checksum === undefined && {
      refusal:
        `${path} is not a whole, uncompressed snapshot; save one with ` + '"etcdctl snapshot save"',
    }),
  };
}
