/**
 * Reads the WAL at startup: its valid entries, how far back it is readable, and where appends
 * resume.
 *
 * Nothing is applied here. Raft replays the committed entries after the store's applied index as
 * usual. The rest is the uncommitted tail, which the next leader may overwrite.
 */
import { DataDirectoryError } from "#datadir";
import type { Disk, Logger } from "#io";
import {
  brokenPath,
  listSegments,
  type LogPoint,
  readWal,
  resumeWal,
  type TermRuns,
  type Wal,
  type WalMetadata,
  type WalOptions,
  type WalReader,
  type WalSnapshot,
} from "#wal";
import type { Entry, HardState } from "#wire";

export interface LogRecoveryOptions {
  readonly disk: Disk;
  readonly walDirectory: string;
  /** The store's applied index and term. */
  readonly applied: LogPoint;
  /** Entries before `applied` that followers may still ask for (RA-05). */
  readonly catchUpEntries: number;
  readonly logger: Logger;
}

export interface RaftLogFound {
  readonly metadata: WalMetadata;
  /** Raft's initial HardState, with `commit` raised to at least the applied index. */
  readonly hardState: HardState;
  /** The newest snapshot record at or before the applied index, if any (WL-08, SN-05). */
  readonly snapshot: WalSnapshot | undefined;
  /** The terms of the readable log: [firstIndex - 1, lastIndex]. */
  readonly terms: TermRuns;
  /** All entries after `applied`, in order and without gaps. */
  readonly entries: Entry[];
  /** Opens the WAL for appending, and truncates a torn tail. Call it once. */
  resume(options: WalOptions): Promise<Wal>;
}

/** Reads the WAL without changing it. Throws DataDirectoryError, WalCorrupt or an I/O error. */
export async function readRaftLog(options: LogRecoveryOptions): Promise<RaftLogFound> {
  const { disk, walDirectory, applied, catchUpEntries, logger } = options;
  await checkStoreReachesWal(disk, walDirectory, applied.index);
  const termsFrom = Math.max(0, applied.index - catchUpEntries);
  const reader = await readWal(disk, walDirectory, applied, termsFrom);
  const entries: Entry[] = [];
  for await (const batch of reader.batches()) {
    for (const entry of batch) entries.push(entry);
  }
  const { metadata, hardState, tail } = reader;
  if (metadata === undefined) {
    throw new DataDirectoryError(
      `the WAL in ${walDirectory} has no member metadata; check --wal-dir, or put back a copy ` +
        "of the whole data directory",
    );
  }
  checkWalReachesStore(reader, walDirectory);
  return {
    metadata,
    hardState: { ...hardState, commit: Math.max(hardState.commit, applied.index) },
    snapshot: reader.snapshots.findLast(({ index }) => index > 0 && index <= applied.index),
    terms: reader.terms,
    entries,
    resume: async (walOptions) => {
      const wal = await resumeWal(reader, walOptions);
      const cut = tail?.segments.at(-1);
      if (tail?.torn === undefined || cut === undefined) return wal;
      logger.warn("truncated a torn write at the end of the WAL, which is normal after a crash", {
        path: cut.path,
        ...tail.torn,
      });
      if (!(await disk.exists(brokenPath(cut.path)))) {
        logger.warn("no space to keep a copy of the torn WAL tail", { path: cut.path });
      }
      return wal;
    },
  };
}

/** The WAL is missing, or ends before the store's applied index. */
export class LogLost extends DataDirectoryError {}

/** The WAL begins after the store's applied index: the store is missing or outdated. */
export class StoreBehindLog extends DataDirectoryError {}

/**
 * Rejects with StoreBehindLog if there is a gap between the store and the WAL. Segments are purged
 * only once the store covers them, so a gap means that the store is the wrong one (DB-02).
 */
export async function checkStoreReachesWal(
  disk: Disk,
  walDirectory: string,
  storeIndex: number,
): Promise<void> {
  const firstIndex = (await listSegments(disk, walDirectory))[0]?.firstIndex ?? 0;
  if (firstIndex <= storeIndex + 1) return;
  const gap =
    storeIndex === 0
      ? "the store is missing or empty"
      : `the store is at index ${storeIndex} and is older than the WAL`;
  throw new StoreBehindLog(
    `${gap}; the WAL in ${walDirectory} begins at index ${firstIndex}, and earlier entries exist ` +
      "only in the store; put back the matching store, or a copy of the whole data directory",
  );
}

/** Throws LogLost if the store is ahead of the WAL: the two do not belong together (DB-02). */
function checkWalReachesStore(reader: WalReader, walDirectory: string): void {
  if (reader.lastIndex >= reader.from.index) return;
  throw new LogLost(
    `the WAL in ${walDirectory} ends at index ${reader.lastIndex}, but the store is at index ` +
      `${reader.from.index}: the WAL was lost or replaced by an older copy; put back a WAL and a ` +
      "store from the same moment",
  );
}
