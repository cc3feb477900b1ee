/**
 * Detects whether two copies of a cluster have written different Raft logs into the same backups.
 * It does so by examining the last WAL file from each writer, called a loose end.
 */
import { codeOf } from "#base";
import type { ObjectStore, ReadableFile } from "#io";
import { ArchiveReader, WalCorrupt } from "#wal";
import type { Entry } from "#wire";
import {
  type Chain,
  endOf,
  lastFileOf,
  type RestorePlan,
  type SegmentFile,
} from "../location/chain.ts";
import { BackupRefused } from "../errors.ts";
import { forEachInSlices } from "../location/in-slices.ts";
import type { BackupLocation } from "../location/location.ts";
import { StreamedFile } from "../format/streamed-file.ts";

/**
 * The most files that `looseEndsOf` returns, since checking each may cost a download. Older files
 * were left when the uploading member changed earlier, and have been checked before.
 */
const LOOSE_ENDS_MAX = 8;

/**
 * Returns the WAL files after which a writer stopped, newest first. A file qualifies if no file in
 * its directory continues it, or if a second file there ends at the same entry.
 *
 * Every writer leaves such a file. If these files all belong to one Raft log, the remaining files
 * do too.
 */
export async function looseEndsOf(
  store: ObjectStore,
  chains: readonly Pick<Chain, "segments">[],
): Promise<SegmentFile[]> {
  const loose: SegmentFile[] = [];
  for (const { segments } of chains) {
    const firsts = new Set<number>();
    const endings = new Map<number, number>();
    await forEachInSlices(store, segments, ({ first, last }) => {
      firsts.add(first);
      endings.set(last, (endings.get(last) ?? 0) + 1);
    });
    await forEachInSlices(store, segments, (file) => {
      if (!firsts.has(file.last + 1) || endings.get(file.last) !== 1) loose.push(file);
    });
  }
  return loose.sort((a, b) => b.last - a.last).slice(0, LOOSE_ENDS_MAX);
}

/**
 * Reads entry `index` from an archived WAL file. Returns undefined if the file is missing,
 * unreadable or undecodable; a restore that needs the file reports that error itself.
 */
export async function archivedEntry(
  location: BackupLocation,
  { path }: SegmentFile,
  index: number,
): Promise<Entry | undefined> {
  let file: ReadableFile | undefined;
  try {
    file = await openPlain(location, path);
    for await (const entries of (await ArchiveReader.open(file)).batches()) {
      const entry = entries.find((one) => one.index === index);
      if (entry !== undefined) return entry;
    }
    return undefined;
  } catch (error) {
    if (error instanceof WalCorrupt || error instanceof BackupRefused) return undefined;
    if (codeOf(error) === "ENOENT" || codeOf(error) === "EACCES") return undefined;
    throw error;
  } finally {
    await file?.close();
  }
}

export function isSameEntry(a: Entry, b: Entry): boolean {
  return a.term === b.term && a.data.equals(b.data);
}

/**
 * Throws BackupRefused if the timeline has files from two different Raft logs in the range that
 * `plan` restores. This happens only if two writers stopped before either noticed the other, or
 * with backups that have no lineage.
 */
export async function refuseMixedLogs(
  location: BackupLocation,
  chains: readonly Chain[],
  plan: RestorePlan,
): Promise<void> {
  const segments = chains.flatMap((chain) => chain.segments);
  for (const end of await looseEndsOf(location.store, chains)) {
    const index = end.last;
    if (end.first > endOf(lastFileOf(plan))) continue;
    // Ignore a writer whose log ends before the snapshot, unless it wrote after the plan's last
    // file.
    if (index < plan.snapshot.index && end.timeMs < lastFileOf(plan).timeMs) continue;
    const covering = segments.filter(
      (file) => file !== end && file.first <= index && index <= file.last,
    );
    if (covering.length === 0) continue;
    const entry = await archivedEntry(location, end, index);
    if (entry === undefined) continue;
    for (const file of covering) {
      const other = await archivedEntry(location, file, index);
      if (other === undefined || isSameEntry(entry, other)) continue;
      const lines = [end, file].map(
        ({ path, revision }) => `  ${location.store.describe(path)}, up to revision ${revision}`,
      );
      throw new BackupRefused(
        "two copies of the cluster wrote forked timelines to the same backups, as after a " +
          `machine was cloned. These files differ at entry ${index}:\n` +
          `${lines.join("\n")}\n` +
          "Move the unwanted one out of the location, with the WAL files and snapshots that " +
          "continue it",
      );
    }
  }
}

async function openPlain(location: BackupLocation, path: string): Promise<ReadableFile> {
  const inPlace = location.plainPathOf(path);
  if (location.local && inPlace !== undefined) return location.local.disk.open(inPlace, "read");
  return new StreamedFile(path, () => location.read(path));
}
