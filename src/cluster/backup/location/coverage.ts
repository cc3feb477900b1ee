/** Computes which ranges of revisions can be restored, from the backups' file names alone. */
import {
  type BackupFile,
  type Chain,
  endOf,
  type SegmentFile,
  type SnapshotFile,
} from "./chain.ts";

/** Every revision from `first` to `last` can be restored. */
export interface RestorableRange {
  readonly first: SnapshotFile;
  readonly last: BackupFile;
  readonly snapshots: number;
}

export interface Coverage {
  /** Oldest first. Revisions are missing between one range and the next. */
  readonly ranges: readonly RestorableRange[];
  /** The newest WAL file, if no restore can use it because files before it are missing. */
  readonly stranded: SegmentFile | undefined;
}

export function coverageOf({
  snapshots,
  segments,
}: Pick<Chain, "snapshots" | "segments">): Coverage {
  const ranges: { -readonly [K in keyof RestorableRange]: RestorableRange[K] }[] = [];
  let next = 0;
  for (const snapshot of snapshots) {
    let range = ranges.at(-1);
    // Start a new range only if revisions are missing. If the files on both sides of a gap have the
    // same revision, the missing log entries changed no key.
    if (range === undefined || snapshot.revision > range.last.revision) {
      range = { first: snapshot, last: snapshot, snapshots: 0 };
      ranges.push(range);
    }
    range.snapshots += 1;
    if (snapshot.index >= endOf(range.last)) range.last = snapshot;
    for (; (segments[next]?.first ?? Infinity) <= endOf(range.last) + 1; next += 1) {
      const segment = segments[next] as SegmentFile;
      if (segment.last > endOf(range.last)) range.last = segment;
    }
  }
  return { ranges, stranded: next < segments.length ? segments.at(-1) : undefined };
}
