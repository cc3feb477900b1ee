/** Keeps a WAL from being replayed on a store that it does not belong to. */
import type { Backend } from "#backend";
import { DataDirectoryError, type DataPlace, formatId, readPeers } from "#datadir";
import { LineageRecorder } from "#lineage";
import type { Mismatch } from "#recovery";
import { readOwner, readWal, WalCorrupt } from "#wal";

/** Another member wrote the WAL. */
export class ForeignWal extends DataDirectoryError {
  readonly mismatch: Mismatch;

  constructor(message: string, mismatch: Mismatch) {
    super(message);
    this.mismatch = mismatch;
  }
}

/**
 * Checks that the WAL belongs to `store`, without changing anything. Rejects with ForeignWal,
 * DataDirectoryError or WalCorrupt.
 */
export async function refuseForeignWal(place: DataPlace, store: Backend): Promise<void> {
  const { disk, paths } = place;
  const known = await readPeers(disk, paths);
  const lineage = LineageRecorder.open(store).current;
  if (known === undefined) {
    // For a newly restored store, require the WAL to end at the store's applied index. Comparing
    // IDs would not detect a WAL from before the restore: a restore with the same flags yields the
    // same IDs, and a log position that the old WAL also contains.
    const mark = lineage.spans.at(-1);
    const isRestored = mark?.writes === 0 && mark.index === store.applied.index;
    if (!isRestored || (await disk.exists(paths.bootEpoch)) || (await endsAt(place, store))) return;
    throw new DataDirectoryError(
      `the WAL in ${paths.wal} does not belong to the store in ${paths.store}, which was ` +
        "restored and has not run since; move both directories aside, and restore again with " +
        "this member's --data-dir and --wal-dir",
    );
  }
  const owner = await readOwner(disk, paths.wal);
  if (owner === undefined || (owner.nodeId === known.id && owner.clusterId === known.clusterId))
    return;
  throw new ForeignWal(
    `the WAL in ${paths.wal} belongs to member ${formatId(owner.nodeId)} of cluster ` +
      `${formatId(owner.clusterId)}, but the store in ${paths.store} to member ` +
      `${formatId(known.id)} of cluster ${formatId(known.clusterId)}; correct --wal-dir, ` +
      "--data-dir or their mounts, or, if this store's WAL is lost, move that WAL aside and " +
      "start the other members first",
    { known, owner, lineage },
  );
}

async function endsAt({ disk, paths }: DataPlace, { applied }: Backend): Promise<boolean> {
  try {
    const reader = await readWal(disk, paths.wal, applied);
    await reader.drain();
    return reader.lastIndex === applied.index;
  } catch (error) {
    if (error instanceof WalCorrupt) return false;
    throw error;
  }
}
