/**
 * Lineage files record which writes the backups contain. Before a backup file is completed, a small
 * unencrypted file with the same time and index is written, holding the lineage of the backup's
 * final state.
 *
 * A lineage file is ignored unless its backup file exists, so an interrupted upload does no harm. A
 * backup may have no lineage file (old-backups.ts). The name includes the backup file's size, so
 * any member can detect a truncated backup from a listing.
 */
import { buffer } from "node:stream/consumers";
import { ignoring, parentOf } from "#base";
import type { ObjectStore } from "#io";
import { type Lineage, parseLineage } from "#lineage";
import { type BackupFile, type Chain, endOf, type LineageFile, newestFileOf } from "./chain.ts";
import { pathIn } from "./location.ts";
import {
  formOf,
  nameLineageFile,
  type SegmentFileName,
  type SnapshotFileName,
} from "../format/names.ts";

/** Writes the lineage file for the backup `file`. Call it before that backup is completed. */
export function writeLineageFile(
  store: ObjectStore,
  directory: string,
  file: SnapshotFileName | SegmentFileName,
  lineage: Lineage,
  bytes: number,
): Promise<void> {
  async function* content(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(JSON.stringify({ ...lineage, revision: file.revision }));
  }
  const name = nameLineageFile(file.timeMs, endOf(file), { form: formOf(file.name), bytes });
  return store.write(pathIn(directory, name), content());
}

/**
 * Returns a function that looks up a backup file's original size, which is recorded in the name of
 * its lineage file. The function returns undefined if no size is recorded.
 */
export function writtenSizesIn({ lineages = [] }: Chain): (file: BackupFile) => number | undefined {
  const byIndex = new Map<number, LineageFile[]>();
  for (const one of lineages) byIndex.set(one.index, [...(byIndex.get(one.index) ?? []), one]);
  return (file) => {
    const sizes = (byIndex.get(endOf(file)) ?? [])
      .filter(
        ({ path, timeMs }) => timeMs === file.timeMs && parentOf(path) === parentOf(file.path),
      )
      .flatMap(({ written }) => (written?.form === formOf(file.name) ? written.bytes : []));
    // A retried upload may have been compressed to a different size, so use the smallest.
    return sizes.length === 0 ? undefined : Math.min(...sizes);
  };
}

function lastIndexIn(chain: Chain): number {
  const newest = newestFileOf(chain);
  return newest === undefined ? 0 : endOf(newest);
}

/**
 * Reads the lineage of the newest state in `chains`, which must belong to one timeline. Undefined
 * if no lineage is recorded, or if the caller has no permission to read files in the location.
 */
export async function readLineage(
  store: ObjectStore,
  chains: readonly Chain[],
): Promise<Lineage | undefined> {
  const lastIndex = Math.max(...chains.map(lastIndexIn));
  for (const { snapshots, segments, lineages = [] } of chains) {
    const last = [...snapshots, ...segments].filter((file) => endOf(file) === lastIndex);
    for (const { index, timeMs, path } of lineages) {
      if (index !== lastIndex || !last.some((file) => file.timeMs === timeMs)) continue;
      const content = await buffer(store.read(path)).catch(ignoring("ENOENT", "EACCES"));
      const lineage = parseLineage(content?.toString());
      if (lineage !== undefined) return lineage;
    }
  }
  return undefined;
}

/** The lineage files of one timeline that describe a state before its newest snapshot. */
export function outdatedLineageFiles(chains: readonly Chain[]): LineageFile[] {
  const snapshots = chains.flatMap((chain) => chain.snapshots.slice(-1));
  const newest = Math.max(0, ...snapshots.map(({ index }) => index));
  return chains.flatMap(({ lineages = [], snapshots: own }) =>
    lineages.filter(
      // Compare times too, because all snapshots of an idle cluster have the same index.
      ({ index, timeMs }) =>
        index < newest || (index === own.at(-1)?.index && timeMs < (own.at(-1)?.timeMs ?? 0)),
    ),
  );
}
