/**
 * Lists one member's backup files and plans which of them a restore needs.
 *
 * Snapshots and archived WAL files form a chain: a snapshot covers the log up to
 * its index, and the WAL files continue from there. A chain is never followed past a gap.
 */
import { assert } from "#base";
import type { ObjectListing, ObjectStore } from "#io";
import { BackupGap, BackupRefused } from "../errors.ts";
import { forEachInSlices } from "./in-slices.ts";
import { pathIn } from "./location.ts";
import { type Marker, readAncestorsMarker, readMarker } from "./marker-files.ts";
import {
  type LineageFileName,
  type SnapshotFileName,
  type SegmentFileName,
  plainNameOf,
  readCompressedName,
  readLineageName,
  readName,
} from "../format/names.ts";

/** Where a backup file is. */
interface Stored {
  /** Its name in the ObjectStore, which includes the member's directory. */
  readonly path: string;
  /** Its stored size, if the listing has it. */
  readonly bytes?: number;
}
export type SnapshotFile = SnapshotFileName & Stored;
export type SegmentFile = SegmentFileName & Stored;
export type LineageFile = LineageFileName & Stored;
export type BackupFile = SnapshotFile | SegmentFile;

export interface Chain {
  /** The full path or URL of the member's directory. It ends in `-*` if several are combined. */
  readonly directory: string;
  /** Sorted by index, then by time. */
  readonly snapshots: readonly SnapshotFile[];
  /** Sorted by first index, then longest first. */
  readonly segments: readonly SegmentFile[];
  /** Backup files that were compressed afterwards (such as `.gz`), which a restore cannot read. */
  readonly compressed?: readonly (SnapshotFileName | SegmentFileName)[];
  readonly lineages?: readonly LineageFile[];
  readonly markers?: readonly Marker[];
  /** The incarnations that the cluster was restored from, if the directory records them. */
  readonly ancestors?: readonly string[];
  /** The name of another timeline that continues these backups, according to a marker file. */
  readonly continuedBy?: string;
}

/** The state to restore. Without a revision or a time, the latest one available. */
export interface RestoreTarget {
  /**
   * The cluster incarnation to restore. Required if the location holds unrelated incarnations. If
   * the incarnation has several timelines, a suffix `.<n>` must select one.
   */
  readonly incarnation?: string;
  readonly revision?: number;
  readonly timeMs?: number;
}

export interface RestorePlan {
  readonly directory: string;
  readonly snapshot: SnapshotFile;
  /** In log order. The first may overlap the snapshot. */
  readonly segments: readonly SegmentFile[];
  /**
   * The highest revision in this member's backups; `locatePlan` raises it to the highest of any
   * member.
   */
  readonly newestRevision: number;
  /**
   * Describes later writes that cannot be restored. `locatePlan` sets it only if the newest state
   * was requested.
   */
  readonly lost?: string;
  /**
   * A warning from `locatePlan`: the restored state is well before the requested time, or the
   * newest backup file is missing.
   */
  readonly shortfall?: string;
}

/** Lists the backups in `directory`, a name in `store`. A missing directory has none. */
export async function readChain(
  store: ObjectStore,
  directory: string,
  after?: string,
): Promise<Chain> {
  return chainOf(store, directory, await store.list(directory, after));
}

export function compareSnapshots(a: SnapshotFileName, b: SnapshotFileName): number {
  return a.index - b.index || a.timeMs - b.timeMs;
}

export function compareSegments(a: SegmentFileName, b: SegmentFileName): number {
  return a.first - b.first || b.last - a.last;
}

export async function chainOf(
  store: ObjectStore,
  directory: string,
  { objects }: ObjectListing,
): Promise<Chain> {
  const names = new Set<string>();
  await forEachInSlices(store, objects, ({ name }) => names.add(name));
  const snapshots: SnapshotFile[] = [];
  const segments: SegmentFile[] = [];
  const lineages: LineageFile[] = [];
  const others: string[] = [];
  await forEachInSlices(store, objects, (object) => {
    // Prefer the plain file if both forms exist, as while someone compresses or decrypts it.
    const plainName = plainNameOf(object.name);
    if (plainName !== object.name && names.has(plainName)) return;
    const named = readName(object.name) ?? readLineageName(object.name);
    const file = named && Object.assign(named, object, { path: pathIn(directory, object.name) });
    if (file === undefined) others.push(object.name);
    else if (file.kind === "snapshot") snapshots.push(file);
    else if (file.kind === "segment") segments.push(file);
    else lineages.push(file);
  });
  const compressed = others.flatMap((name) => readCompressedName(name) ?? []);
  const markers = others.flatMap((name) => readMarker(name) ?? []);
  const lists = others.map(readAncestorsMarker).filter((one) => !!one);
  snapshots.sort(compareSnapshots);
  segments.sort(compareSegments);
  return {
    directory: store.describe(directory),
    snapshots,
    segments,
    ...(compressed.length > 0 && { compressed }),
    ...(lineages.length > 0 && { lineages }),
    ...(markers.length > 0 && { markers }),
    ...(lists.length > 0 && { ancestors: lists.flat() }),
  };
}

/** Throws BackupRefused if the backups cannot reach the target, saying what they do cover. */
export function planRestore(chain: Chain, target: RestoreTarget): RestorePlan {
  const snapshot = chooseSnapshot(chain, target);
  const isEnough = (revision: number): boolean =>
    target.revision !== undefined && revision >= target.revision;
  const isLater = ({ timeMs }: SegmentFileName): boolean => timeMs > (target.timeMs ?? Infinity);
  const segments: SegmentFile[] = [];
  const following = segmentsAfter(chain, snapshot.index);
  let index = snapshot.index;
  let revision = snapshot.revision;
  while (!isEnough(revision)) {
    const next = following.next().value;
    if (next === undefined) checkNoHole(chain, { index, revision }, target);
    if (next === undefined || isLater(next)) break;
    assert(next.first <= index + 1 && next.last > index, "a restore must not cross a gap");
    segments.push(next);
    index = next.last;
    revision = next.revision;
  }
  if (target.revision !== undefined && revision < target.revision) {
    throw new BackupRefused(
      `the backups in ${chain.directory} reach revision ${revision}, wanted ${target.revision}; ` +
        "give a lower --to-revision, or another location",
    );
  }
  return {
    directory: chain.directory,
    snapshot,
    segments,
    newestRevision: newestRevisionOf(chain),
  };
}

export function hasFiles({ snapshots, segments }: Chain): boolean {
  return snapshots.length + segments.length > 0;
}

/** The highest revision in the chain's files, or 0 for an empty chain. */
export function newestRevisionOf({ snapshots, segments }: Chain): number {
  return [...snapshots, ...segments].reduce((most, { revision }) => Math.max(most, revision), 0);
}

/** The file that covers the highest index, whether or not a restore can reach it. */
export function newestFileOf({ snapshots, segments }: Chain): BackupFile | undefined {
  let newest: BackupFile | undefined = snapshots.at(-1);
  for (const segment of segments) {
    if (newest === undefined || segment.last > endOf(newest)) newest = segment;
  }
  return newest;
}

export function lastFileOf({ snapshot, segments }: RestorePlan): BackupFile {
  return segments.at(-1) ?? snapshot;
}

function chooseSnapshot(chain: Chain, { revision, timeMs }: RestoreTarget): SnapshotFile {
  const fits = (snapshot: SnapshotFileName): boolean =>
    snapshot.revision <= (revision ?? Infinity) && snapshot.timeMs <= (timeMs ?? Infinity);
  const chosen = chain.snapshots.findLast(fits);
  if (chosen !== undefined) return chosen;
  const oldest = chain.snapshots[0];
  if (oldest === undefined) {
    throw new BackupRefused(
      `${chain.directory} holds no snapshot (expected a file named <time>_etcd_r<revision>_...db)`,
    );
  }
  const wanted =
    revision === undefined ? new Date(timeMs ?? 0).toISOString() : `revision ${revision}`;
  throw new BackupRefused(
    `the oldest backup in ${chain.directory} is ${oldest.name}, which is later than ${wanted}`,
  );
}

/**
 * Returns the last file that a restore can reach from the newest snapshot without crossing a gap.
 * Returns undefined if there is no snapshot.
 */
export function reachOf(chain: Chain): SnapshotFileName | SegmentFileName | undefined {
  return latestFilesOf(chain).at(-1);
}

/** The newest snapshot, and the WAL files that follow it without a gap. */
export function latestFilesOf(chain: Chain): BackupFile[] {
  const snapshot = chain.snapshots.at(-1);
  return snapshot === undefined ? [] : [snapshot, ...segmentsAfter(chain, snapshot.index)];
}

/** The index of the last entry that a file covers. */
export function endOf(file: SnapshotFileName | SegmentFileName | LineageFileName): number {
  return file.kind === "segment" ? file.last : file.index;
}

/** Yields the WAL files that follow `index` without a gap, preferring those that reach further. */
function* segmentsAfter({ segments }: Chain, index: number): Generator<SegmentFile, undefined> {
  let end = index;
  let best: SegmentFile | undefined;
  for (const segment of segments) {
    if (segment.first > end + 1) {
      if (best === undefined) return;
      yield best;
      end = best.last;
      best = undefined;
      if (segment.first > end + 1) return;
    }
    if (segment.last > (best?.last ?? end)) best = segment;
  }
  if (best !== undefined) yield best;
}

/** Throws if there are files after a gap, so that a restore never drops them silently. */
function checkNoHole(
  chain: Chain,
  at: { readonly index: number; readonly revision: number },
  target: RestoreTarget,
): void {
  const after = chain.segments.find(({ first }) => first > at.index + 1);
  if (after === undefined || after.timeMs > (target.timeMs ?? Infinity)) return;
  throw new BackupGap(
    `entries ${at.index + 1} to ${after.first - 1} are missing from ${chain.directory}: ` +
      `${after.name} comes after the gap; --to-revision ${at.revision} restores up ` +
      "to the gap",
  );
}
