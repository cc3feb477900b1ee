/**
 * Replaces the member's store with one built from a snapshot.
 *
 * Each step is durable before the next: the new store is completed in `store.incoming`; the WAL
 * records the snapshot; `store` becomes `store.old`; `store.incoming` becomes `store`; `store.old`
 * is removed. The WAL record is the commit point: after it the member's state is the new store,
 * whichever directories a crash leaves. Before it, the state is the old store and WAL. journal.ts
 * is not used, because its commit point, the first rename, would come after that record.
 *
 * Invariant: after a crash at any step, `finishInstall` leaves one complete store and says which.
 */
import { closing, codeOf } from "#base";
import { type AppliedPoint, type Backend, isStoreDamage } from "#backend";
import type { Disk } from "#io";
import type { Lineage, Permit } from "#lineage";
import { readSnapshots, walExists } from "#wal";
import { importedPoint } from "./import-store.ts";
import { type DataPlace, removeDurably } from "./journal.ts";
import { keepStore } from "./set-aside.ts";

/**
 * Swaps the new store in. Requires that the import is complete, that its snapshot record is durable
 * in the WAL, and that no backend is open in `paths.store` or `paths.incoming`.
 */
export function installStore(
  place: DataPlace,
  { permit, data, keepsReplaced }: Installation,
): Promise<void> {
  permit.assertCovers(data);
  return swap(place, keepsReplaced);
}

interface Installation {
  readonly permit: Permit;
  /** Which writes the old store holds. `permit` must allow discarding them. */
  readonly data: Lineage | undefined;
  /**
   * Whether to set the old store aside instead of deleting it, so that a divergence can be
   * examined.
   */
  readonly keepsReplaced?: boolean;
}

async function swap(place: DataPlace, keepsReplaced = false): Promise<void> {
  const { disk, paths } = place;
  await removeDurably(disk, paths.replaced);
  if (await disk.exists(paths.store)) {
    await disk.rename(paths.store, paths.replaced);
    await disk.syncDirectory(paths.member);
  }
  await putInPlace(place, keepsReplaced);
}

/** Whether the member continues with its previous store or with the newly installed one. */
export type InstallOutcome = "unchanged" | "installed";

export interface FinishOptions extends DataPlace {
  readonly openBackend: (directory: string) => Promise<Backend>;
  /** Opens a store for inspection, even on a full disk. Defaults to `openBackend`. */
  readonly openReadOnly?: ((directory: string) => Promise<Backend>) | undefined;
}

/**
 * Call at startup, before opening the store: finishes or rolls back an interrupted install. Rejects
 * on disk, WAL or backend errors, and then removes nothing.
 */
export async function finishInstall(options: FinishOptions): Promise<InstallOutcome> {
  const { disk, paths } = options;
  const current = await currentStore(options);
  if (current === paths.incoming) {
    await ((await hasFiles(disk, paths.store)) ? swap(options) : putInPlace(options));
    return "installed";
  }
  if (current === paths.replaced) {
    await disk.rename(paths.replaced, paths.store);
    await disk.syncDirectory(paths.member);
  }
  for (const path of [paths.replaced, paths.incoming])
    if (await disk.exists(path)) await removeDurably(disk, path);
  return "unchanged";
}

/** Returns the store directory that a stopped member will use at its next start. Read-only. */
export async function currentStore(options: FinishOptions): Promise<string> {
  const { disk, paths } = options;
  const isIncoming = await disk.exists(paths.incoming);
  if ((await disk.exists(paths.replaced)) && !(await hasFiles(disk, paths.store)))
    return isIncoming ? paths.incoming : paths.replaced;
  return isIncoming && (await isRecorded(options)) ? paths.incoming : paths.store;
}

async function putInPlace({ disk, paths }: DataPlace, keepsReplaced = false): Promise<void> {
  await disk.rename(paths.incoming, paths.store);
  await disk.syncDirectory(paths.member);
  if (keepsReplaced && (await disk.exists(paths.replaced))) {
    await keepStore(disk, paths, paths.replaced);
  }
  await removeDurably(disk, paths.replaced);
}

/** Whether the WAL has recorded the snapshot in `incoming`, and the current store is behind it. */
async function isRecorded(options: FinishOptions): Promise<boolean> {
  const { disk, paths, openReadOnly = options.openBackend } = options;
  const incoming = await pointOf(paths.incoming, openReadOnly, importedPoint);
  if (incoming === undefined || !(await walExists(disk, paths.wal))) return false;
  const snapshots = await readSnapshots(disk, paths.wal);
  const isIncoming = ({ index, term }: AppliedPoint): boolean =>
    index === incoming.index && term === incoming.term;
  if (!snapshots.some(isIncoming)) return false;
  if (!(await hasFiles(disk, paths.store))) return true;
  const own = await pointOf(paths.store, openReadOnly, (backend) => backend.applied);
  return own === undefined || own.index < incoming.index;
}

/**
 * Reads the applied index and term of the store in `directory`. Returns undefined if the store is
 * missing, corrupt or incomplete, and rethrows other errors.
 */
async function pointOf(
  directory: string,
  open: FinishOptions["openBackend"],
  read: (backend: Backend) => AppliedPoint | undefined,
): Promise<AppliedPoint | undefined> {
  let backend: Backend;
  try {
    backend = await open(directory);
  } catch (error) {
    if (codeOf(error) !== "ENOENT" && !isStoreDamage(error)) throw error;
    return undefined;
  }
  return closing(backend, read);
}

/** Whether the directory exists and is not empty. */
async function hasFiles(disk: Disk, directory: string): Promise<boolean> {
  if (!(await disk.exists(directory))) return false;
  return (await disk.list(directory)).length > 0;
}
