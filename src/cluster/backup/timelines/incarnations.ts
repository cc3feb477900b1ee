/** Groups the backups in a location by cluster incarnation, and describes them to an operator. */
import { assert, closing, plural } from "#base";
import { snapshotStatus } from "#snapshot";
import { type Chain, endOf, newestRevisionOf } from "../location/chain.ts";
import {
  type TimelineId,
  timelineNameOf,
  readTimelineName,
  selectorOf,
} from "../format/directory-names.ts";
import type { BackupLocation } from "../location/location.ts";

export interface Incarnation {
  readonly id: string;
  /** One backup chain per member, sorted by highest revision first. */
  readonly chains: readonly Chain[];
  /** The incarnations that it was restored from. Undefined if that is not recorded. */
  readonly ancestors: readonly string[] | undefined;
  /** The time of the first file in log order. A clock that is set back later does not move it. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly firstRevision: number;
  readonly lastRevision: number;
  /**
   * When `lastRevision` was first backed up. This can be well before `lastMs`, because an idle
   * cluster keeps taking snapshots.
   */
  readonly lastWriteMs: number;
}

/** Groups the chains by incarnation, oldest first. No chain may be empty. */
export function groupByIncarnation(chains: readonly Chain[]): Incarnation[] {
  return groupBy(chains, (chain) => timelineIdOf(chain).incarnation);
}

/**
 * Like `groupByIncarnation`, but returns one group per timeline. A group's `id` is the
 * `--incarnation` value that selects that timeline.
 */
export function groupByTimeline(chains: readonly Chain[]): Incarnation[] {
  return groupBy(chains, (chain) => selectorOf(timelineIdOf(chain)));
}

function groupBy(chains: readonly Chain[], idOf: (chain: Chain) => string): Incarnation[] {
  const groups = [...Map.groupBy(chains, idOf)];
  const incarnations = groups.map(([id, own]): Incarnation => {
    const files = own
      .flatMap(({ snapshots, segments }) => [...snapshots, ...segments])
      .sort((a, b) => a.revision - b.revision || endOf(a) - endOf(b) || a.timeMs - b.timeMs);
    const [first, last] = [files[0], files.at(-1)];
    assert(first !== undefined && last !== undefined, "an incarnation must have a file");
    const lastRevision = last.revision;
    const lastWriteMs = files
      .filter(({ revision }) => revision === lastRevision)
      .reduce((least, { timeMs }) => Math.min(least, timeMs), Infinity);
    const recorded = own.map(({ ancestors }) => ancestors).filter((one) => one !== undefined);
    return {
      id,
      ancestors: recorded.length === 0 ? undefined : recorded.flat(),
      chains: own.toSorted((a, b) => newestRevisionOf(b) - newestRevisionOf(a)),
      firstMs: first.timeMs,
      lastMs: files.reduce((most, { timeMs }) => Math.max(most, timeMs), -Infinity),
      firstRevision: first.revision,
      lastRevision,
      lastWriteMs,
    };
  });
  return ancestorsFirst(incarnations.sort((a, b) => a.firstMs - b.firstMs));
}

/**
 * Puts each incarnation after its ancestors. File times alone can mislead: clocks differ, and the
 * early files of an ancestor expire.
 */
function ancestorsFirst(byTime: readonly Incarnation[]): Incarnation[] {
  const ordered: Incarnation[] = [];
  const seen = new Set<Incarnation>();
  const add = (one: Incarnation): void => {
    if (seen.has(one)) return;
    seen.add(one);
    for (const other of byTime) {
      if (namesOf(other).some((name) => one.ancestors?.includes(name))) add(other);
    }
    ordered.push(one);
  };
  byTime.forEach(add);
  return ordered;
}

/**
 * Returns the IDs that an incarnation's backup directories are named after: its own ID and, if
 * backups began before the cluster had an incarnation, the cluster ID.
 */
export function namesOf({ chains }: Incarnation): string[] {
  return chains.map(({ directory }) => readTimelineName(timelineNameOf(directory)).incarnation);
}

export function timelineIdOf({ continuedBy, directory }: Chain): TimelineId {
  return readTimelineName(continuedBy ?? timelineNameOf(directory));
}

/** Assigns backups from before a cluster had an incarnation to the timeline that continues them. */
export function linkContinued(chains: readonly Chain[]): Chain[] {
  return chains.map((chain) => {
    const name = timelineNameOf(chain.directory);
    const later = chains
      .filter(({ markers }) =>
        markers?.some((one) => one.relation === "continues" && one.timeline === name),
      )
      .map(({ directory }) => timelineNameOf(directory))
      .sort();
    const incarnations = new Set(later.map((one) => readTimelineName(one).incarnation));
    return incarnations.size === 1 ? { ...chain, continuedBy: later[0] as string } : chain;
  });
}

/** Describes each cluster incarnation in two lines, so that an operator can pick one to restore. */
export async function describeIncarnations(
  location: BackupLocation,
  incarnations: readonly Incarnation[],
): Promise<string> {
  const lines: string[] = [];
  for (const { id, chains, firstMs, lastMs, lastRevision } of incarnations) {
    const directories = chains.map(({ directory }) => directory).join(", ");
    const [first, last] = [firstMs, lastMs].map((ms) => new Date(ms).toISOString());
    lines.push(
      `  incarnation ${id}: backed up from ${first} to ${last}, revision ${lastRevision},`,
      `    ${await describeKeys(location, chains)}, in ${directories}`,
    );
  }
  return lines.join("\n");
}

/** Describes the newest snapshot: by its key count if that needs no download, else by its size. */
async function describeKeys(location: BackupLocation, chains: readonly Chain[]): Promise<string> {
  // Search all members' directories, because the latest uploader's may hold only WAL files.
  const snapshots = chains.flatMap((chain) => chain.snapshots);
  const snapshot = snapshots.sort((a, b) => a.revision - b.revision).at(-1);
  if (snapshot === undefined) return "no snapshot";
  const path = location.plainPathOf(snapshot.path);
  if (location.local === undefined || path === undefined) {
    const size = snapshot.bytes === undefined ? "" : ` of ${snapshot.bytes} stored bytes`;
    return `newest snapshot${size} at revision ${snapshot.revision}`;
  }
  try {
    const { totalKey } = await closing(location.local.disk.open(path, "read"), snapshotStatus);
    const later = Math.max(...chains.map(newestRevisionOf)) - snapshot.revision;
    const keys = plural(totalKey, "key");
    return later === 0
      ? keys
      : `${keys} at revision ${snapshot.revision} and ${later} later revisions`;
  } catch (error) {
    return `unknown number of keys (${(error as Error).message})`;
  }
}
