/** Reads which writes a member holds, in its store and in the rest of its WAL. */
import { type Backend, isStoreDamage } from "#backend";
import { closing, codeOf } from "#base";
import type { Disk } from "#io";
import {
  EMPTY_LINEAGE,
  type StoredWrites,
  type Lineage,
  LineageRecorder,
  UNKNOWN_STORED_WRITES,
} from "#lineage";
import { readFirstPoint, readWal, WalCorrupt, walExists } from "#wal";
import type { Entry } from "#wire";
import { currentStore } from "./install-store.ts";
import type { DataPlace } from "./journal.ts";
import { requestOf } from "./replay.ts";

export interface KnownStoredWrites {
  readonly committed: Lineage;
  readonly logged: Lineage;
}

/**
 * Returns which writes a member holds, by adding the log `entries` that it has not applied yet to
 * those in its store. `logged` includes all entries, and `committed` only those up to index
 * `commit`.
 */
export function storedWritesOf(
  applied: Pick<LineageRecorder, "copy">,
  entries: readonly Entry[],
  commit: number,
): KnownStoredWrites {
  const recorder = applied.copy();
  let committed: Lineage | undefined;
  for (const entry of entries) {
    if (entry.index > commit) committed ??= recorder.current;
    recorder.record(entry.index, entry.term, requestOf(entry));
  }
  const logged = recorder.current;
  return { committed: committed ?? logged, logged };
}

/** Reads a stopped member's stored writes. Rejects with WalCorrupt or a disk error. */
export async function readStoredWrites(
  disk: Disk,
  walDirectory: string,
  store: Pick<Backend, "applied" | "get">,
  revision?: number,
): Promise<KnownStoredWrites> {
  const applied = LineageRecorder.open(store, revision);
  if (!(await walExists(disk, walDirectory))) return storedWritesOf(applied, [], 0);
  const reader = await readWal(disk, walDirectory, store.applied);
  const entries: Entry[] = [];
  for await (const batch of reader.batches()) for (const entry of batch) entries.push(entry);
  return storedWritesOf(applied, entries, reader.hardState.commit);
}

/** Like `readStoredWrites`, but opens the store, and returns as much as corrupt files allow. */
export async function inspectStoredWrites(
  { disk, paths }: DataPlace,
  openReadOnly: (directory: string) => Promise<Backend>,
): Promise<StoredWrites> {
  try {
    const directory = await currentStore({ disk, paths, openBackend: openReadOnly }).catch(
      (error: unknown) => (error instanceof WalCorrupt ? paths.store : Promise.reject(error)),
    );
    return await closing(openReadOnly(directory), (store) =>
      readStoredWrites(disk, paths.wal, store).catch((error: unknown) => {
        if (!(error instanceof WalCorrupt)) throw error;
        return storedWritesOf(LineageRecorder.open(store), [], 0);
      }),
    );
  } catch (error) {
    if (codeOf(error) !== "ENOENT" && !isStoreDamage(error)) throw error;
    return UNKNOWN_STORED_WRITES;
  }
}

/**
 * The writes in a WAL whose store is lost, or undefined if the WAL is corrupt. All entries are
 * included, because the store may have been the only record that the last ones were committed.
 */
export async function readWalWrites(disk: Disk, directory: string): Promise<Lineage | undefined> {
  try {
    const applied = await readFirstPoint(disk, directory);
    const recorder = LineageRecorder.open({ applied, get: () => undefined });
    for await (const batch of (await readWal(disk, directory, applied)).batches())
      for (const entry of batch) recorder.record(entry.index, entry.term, requestOf(entry));
    const { spans, unnamedUpTo } = recorder.current;
    return spans.length === 0 && unnamedUpTo === applied.index ? EMPTY_LINEAGE : recorder.current;
  } catch (error) {
    if (error instanceof WalCorrupt) return undefined;
    throw error;
  }
}
