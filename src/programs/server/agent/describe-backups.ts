/** What a host tells the others about its backups, so that the one with the newest restores. */
import { basename } from "node:path";
import {
  type BackupLocation,
  BackupRefused,
  endOf,
  hasBackups,
  listBackups,
  listIncarnations,
  locatePlan,
} from "#backup";
import { closing } from "#base";
import type { HostBackups } from "#fleet";
import { hostDisk } from "#host";
import { checksumIn } from "#snapshot";

/** Most earlier incarnations that a report names. */
const EARLIER_MAX = 32;

/** Undefined if the location holds no backups. Rejects if it cannot be read. */
export async function describeBackups(location: BackupLocation): Promise<HostBackups | undefined> {
  const listing = await listBackups(location.store);
  if (!(await hasBackups(location, listing))) return undefined;
  const all = await listIncarnations(location, listing);
  // An incarnation without a snapshot cannot be restored, so a restore gives the one before it.
  const at = all.findLastIndex(({ chains }) => chains.some((one) => one.snapshots.length > 0));
  const last = all.at(at);
  const before = all
    .slice(0, at)
    .map(({ id }) => id)
    .reverse();
  const chains = last?.chains ?? [];
  const files = chains.flatMap(({ snapshots, segments }) => [...snapshots, ...segments]);
  const found = {
    incarnation: last?.id ?? "",
    earlier: [...new Set([...(last?.ancestors ?? []), ...before])].slice(0, EARLIER_MAX),
    directory: basename(chains[0]?.directory ?? ""),
    revision: last?.lastRevision ?? 0,
    index: files.reduce((most, file) => Math.max(most, endOf(file)), 0),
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

/** A snapshot file is known by its checksum. Hosts with different files do not choose one. */
export async function describeSnapshot(path: string): Promise<HostBackups> {
  const checksum = await closing(hostDisk.open(path, "read"), checksumIn);
  const id = checksum?.toString("hex", 0, 8) ?? "none";
  return {
    ...{ incarnation: `snapshot ${id}`, earlier: [], revision: 0, index: 0, isShared: true },
    directory: `a snapshot with the checksum ${id}`,
    ...(checksum === undefined && {
      refusal: `${path} is not a whole, uncompressed snapshot; save one with "etcdctl snapshot save"`,
    }),
  };
}
