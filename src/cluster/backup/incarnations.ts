/**
 * The cluster incarnations that have backups in one location, and whether they form one history.
 *
 * A restore or a disaster recovery starts a new incarnation, and records which ones it came from.
 * Releases up to 0.4.0 did not. For their backups, an incarnation is taken to continue the one
 * before if its revision is far above, as a restore makes it. A cluster that lost its data and
 * bootstrapped again has no record and starts at revision 1, so it continues none.
 */
import { assert, closing } from "#base";
import { snapshotStatus } from "#snapshot";
import { type Chain, endOf, newestRevisionOf } from "./chain.ts";
import { type HistoryId, historyNameOf, readHistoryName, selectorOf } from "./directory-names.ts";
import { SAFE_BUMP } from "./limits.ts";
import type { BackupLocation } from "./location.ts";
import type { Marker } from "./marker-files.ts";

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
  /** When `lastRevision` was first backed up. An idle cluster goes on taking snapshots. */
  readonly lastWriteMs: number;
}

/** After this long alone, a restored cluster has clearly replaced the one that it came from. */
const REPLACED_AFTER_MS = 24 * 3_600_000;

/** Oldest first. Each chain must hold a file. */
export function groupByIncarnation(chains: readonly Chain[]): Incarnation[] {
  return groupBy(chains, (chain) => historyIdOf(chain).incarnation);
}

/** Like `groupByIncarnation`, but by Raft log. Each `id` selects its history in `--incarnation`. */
export function groupByHistory(chains: readonly Chain[]): Incarnation[] {
  return groupBy(chains, (chain) => selectorOf(historyIdOf(chain)));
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

/** The times of files can mislead: clocks differ, and the early files of an ancestor expire. */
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

/** Its ID, and the cluster ID under which it was backed up before it had one. */
export function namesOf({ chains }: Incarnation): string[] {
  return chains.map(({ directory }) => readHistoryName(historyNameOf(directory)).incarnation);
}

export function historyIdOf({ continuedBy, directory }: Chain): HistoryId {
  return readHistoryName(continuedBy ?? historyNameOf(directory));
}

/** Assigns backups from before a cluster had an incarnation to the history that continues them. */
export function linkContinued(chains: readonly Chain[]): Chain[] {
  return chains.map((chain) => {
    const name = historyNameOf(chain.directory);
    const later = chains
      .filter(({ markers }) =>
        markers?.some((one) => one.relation === "continues" && one.history === name),
      )
      .map(({ directory }) => historyNameOf(directory))
      .sort();
    const incarnations = new Set(later.map((one) => readHistoryName(one).incarnation));
    return incarnations.size === 1 ? { ...chain, continuedBy: later[0] as string } : chain;
  });
}

/** Describes an incarnation with several histories, among which a restore cannot choose. */
export const DIVERGED =
  "diverging histories of one cluster, as after a machine was cloned or a data directory was put back from a copy";

/**
 * Describes the incarnations if a restore cannot choose among them; else undefined. `revision` is
 * the restore's target, if it has one: within one history, it belongs to one incarnation.
 */
export function ambiguityOf(
  oldestFirst: readonly Incarnation[],
  revision?: number,
): string | undefined {
  if (!isOneHistory(oldestFirst)) {
    return "unrelated cluster incarnations, as after a cluster lost its data and started empty";
  }
  if (
    oldestFirst.some((one, at) => one.firstRevision <= (oldestFirst[at - 1]?.lastRevision ?? -1))
  ) {
    return "cluster incarnations whose revisions overlap, as after a restore without --bump-revision";
  }
  if (revision !== undefined || !ranSideBySide(oldestFirst)) return undefined;
  return "cluster incarnations that ran at the same time, as after a rehearsal of a restore";
}

/** Whether each incarnation comes from an earlier one, or from the same ancestor. */
function isOneHistory(oldestFirst: readonly Incarnation[]): boolean {
  return oldestFirst.every(({ ancestors, firstRevision }, at) => {
    const before = oldestFirst[at - 1];
    if (before === undefined) return true;
    if (ancestors === undefined) return firstRevision > before.lastRevision + SAFE_BUMP / 2;
    return oldestFirst
      .slice(0, at)
      .flatMap((earlier) => [...namesOf(earlier), ...(earlier.ancestors ?? [])])
      .some((name) => ancestors.includes(name));
  });
}

/**
 * Whether an earlier incarnation took writes or had a quorum beside the newest one. The newest may
 * then be a rehearsal of a restore, and not the cluster in use.
 */
function ranSideBySide(oldestFirst: readonly Incarnation[]): boolean {
  const newest = oldestFirst.at(-1);
  if (newest === undefined) return false;
  const replacedMs = newest.lastMs - REPLACED_AFTER_MS;
  const namesNewest = ({ relation, history }: Marker): boolean =>
    relation === "beside" && readHistoryName(history).incarnation === newest.id;
  return oldestFirst
    .slice(0, -1)
    .some(
      ({ chains, lastMs, lastWriteMs }) =>
        lastWriteMs > Math.max(newest.firstMs, replacedMs) ||
        (lastMs > replacedMs && chains.some(({ markers }) => markers?.some(namesNewest))),
    );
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
  // Each member that has uploaded has its own directory, and the last may hold only WAL files.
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
    const keys = `${totalKey} ${totalKey === 1 ? "key" : "keys"}`;
    return later === 0
      ? keys
      : `${keys} at revision ${snapshot.revision} and ${later} later revisions`;
  } catch (error) {
    return `unknown number of keys (${(error as Error).message})`;
  }
}
