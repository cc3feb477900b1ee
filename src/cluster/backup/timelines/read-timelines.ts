/**
 * Summarizes each timeline in a backup location, so that succession.ts can compare them. It reads
 * only file names and lineage files, so it needs no decryption key.
 */
import type { ObjectStore } from "#io";
import { type Chain, newestRevisionOf } from "../location/chain.ts";
import { nameTimeline, readTimelineName } from "../format/directory-names.ts";
import { groupByTimeline, timelineIdOf, namesOf } from "./incarnations.ts";
import { readLineage } from "../location/lineage-files.ts";
import type { BackupTimeline } from "./succession.ts";

/** Groups the chains into timelines, and reads each one's newest state. No chain may be empty. */
export async function timelinesOf(
  store: ObjectStore,
  all: readonly Chain[],
): Promise<BackupTimeline[]> {
  const timelines: BackupTimeline[] = [];
  for (const group of groupByTimeline(all)) {
    const { id, chains, lastRevision, ...files } = group;
    timelines.push({
      name: nameTimeline(readTimelineName(id)),
      incarnation: readTimelineName(id).incarnation,
      lineage: await readLineage(store, chains),
      revision: lastRevision,
      markers: chains.flatMap(({ markers = [] }) => markers),
      lacksSnapshot: chains.every(({ snapshots }) => snapshots.length === 0),
      files: { ...files, names: namesOf(group) },
    });
  }
  return timelines;
}

/** The directories of a timeline, with the one that reaches furthest first. */
export function chainsOf({ name }: BackupTimeline, all: readonly Chain[]): Chain[] {
  return all
    .filter((chain) => nameTimeline(timelineIdOf(chain)) === name)
    .sort((a, b) => newestRevisionOf(b) - newestRevisionOf(a));
}
