/**
 * Makes a list of renames atomic, even if the process or the machine crashes.
 *
 * The list is written to the data directory, each rename is durable before the next, and the list
 * is removed. The first rename is the commit point. After a crash before that point, the files are
 * intact and may have been used since, so the next start drops the list. After a later crash, the
 * next start performs the remaining renames.
 *
 * Paths are relative, so a directory that was moved or copied is finished where it is now. etcd
 * refuses to start meanwhile (etcd-guard.ts).
 */
import { assert, parentOf } from "#base";
import type { Disk } from "#io";
import { DataDirectoryError } from "./data-directory.ts";
import { beginRenames, endRenames } from "./etcd-guard.ts";
import type { DataDirectory } from "./layout.ts";
import { sealed, unsealed } from "./sealed-file.ts";
import { isVacant } from "./vacancy.ts";
import { type OnUnreadable, readWhole, writeWhole } from "./whole-file.ts";

export interface DataPlace {
  readonly disk: Disk;
  readonly paths: DataDirectory;
}

/** A path in the journal. `<data>` stands for the data directory, `<wal>` for the WAL directory. */
export type JournalPath = `<${"data" | "wal"}>${string}`;

/**
 * A rename within one file system. `to` must be vacant, or be vacated by an earlier rename. Its
 * parent directory is created if needed.
 */
export interface Rename {
  readonly from: JournalPath;
  readonly to: JournalPath;
}

export interface Journal {
  /** A "move" and a "rejoin" only set files aside. The others also install new ones. */
  readonly kind: "conversion" | "recovery" | "move" | "rejoin";
  readonly renames: readonly Rename[];
  /** Temporary directories that are removed when the renames are finished or abandoned. */
  readonly scratch?: readonly JournalPath[];
}

interface StoredJournal extends Journal {
  /**
   * The WAL directory's path when the journal was written. The renames ignore it, and use the WAL
   * directory that is configured now.
   */
  readonly wal?: string;
}

/**
 * The first line of the journal file. It tells the file from the format of 0.5.0 and older
 * (migrations/renames.ts). Its length is part of the format.
 */
const HEADER = Buffer.from("Do not remove this file. Start a Holdfast newer than 0.5.0 here.\n");

/**
 * Writes the journal, performs its renames, and resolves when all are durable. The caller must hold
 * the directory's lock.
 */
export async function runJournal(place: DataPlace, journal: Journal): Promise<void> {
  const { disk, paths } = place;
  assert(!(await disk.exists(paths.journal)), "a pending journal is finished first");
  await checkPossible(place, journal, journal.renames);
  await syncParents(place, journal.renames);
  const stored: StoredJournal = { ...journal, wal: paths.wal };
  const bytes = Buffer.concat([HEADER, sealed(JSON.stringify(stored))]);
  await writeWhole(disk, paths.journal, bytes);
  await complete(place, journal, journal.renames);
}

/** Finishes an interrupted journal and returns its kind, or undefined if no rename had begun. */
export async function finishJournal(place: DataPlace): Promise<Journal["kind"] | undefined> {
  const { disk, paths } = place;
  if (!(await disk.exists(paths.journal))) return undefined;
  let fault = "is damaged";
  const journal = await readJournal(place, (error) => (fault = `cannot be read (${error})`));
  if (journal !== undefined) return resumeJournal(place, journal);
  throw stuck(paths, "renames", `${paths.journal} ${fault}`);
}

/**
 * Reads the journal file. Undefined if it is missing, damaged, or in an earlier release's format.
 */
export async function readJournal(
  place: DataPlace,
  onUnreadable?: OnUnreadable,
): Promise<StoredJournal | undefined> {
  const bytes = await readWhole(place.disk, place.paths.journal, onUnreadable);
  const text = bytes && unsealed(bytes.subarray(HEADER.length));
  return text === undefined ? undefined : (JSON.parse(text) as StoredJournal);
}

/** Like `finishJournal`, but takes a journal that the caller has already read from disk. */
export async function resumeJournal(
  place: DataPlace,
  journal: StoredJournal,
): Promise<Journal["kind"] | undefined> {
  const { disk } = place;
  const pending = await pendingRenames(place, journal);
  const [next] = pending;
  if (next !== undefined && next === journal.renames[0]) {
    await checkPossible(place, journal, [next]);
    const parent = parentOf(pathOf(place, next.to));
    if ((await disk.exists(parent)) && (await disk.list(parent)).length === 0) {
      await removeDurably(disk, parent);
    }
    await removeJournal(place, journal);
    return undefined;
  }
  await checkPossible(place, journal, pending);
  // A process that was killed may not have synced its last rename.
  await syncParents(place, journal.renames);
  await complete(place, journal, pending);
  return journal.kind;
}

async function pendingRenames(place: DataPlace, journal: StoredJournal): Promise<Rename[]> {
  const { disk, paths } = place;
  const { kind, renames, wal } = journal;
  // When only setting files aside, skip a source that is missing: it was lost with its disk.
  const skipsLost = (kind === "move" || kind === "rejoin") && wal === paths.wal;
  const pending: Rename[] = [];
  for (const rename of renames) {
    const source = pathOf(place, rename.from);
    if (skipsLost && !(await disk.exists(source))) continue;
    // A source that is an empty directory is treated as already moved. Startup first creates and
    // locks the WAL directory, which can recreate an empty `member` after it was renamed.
    const hasLeft = renames.some(({ to }) => to === rename.from) || (await isVacant(disk, source));
    const isDone = hasLeft && (await disk.exists(pathOf(place, rename.to)));
    if (!isDone || pending.length > 0) pending.push(rename);
  }
  return pending;
}

/** Throws before anything is changed, if a rename would fail or overwrite something. */
async function checkPossible(
  place: DataPlace,
  { kind, wal }: StoredJournal,
  pending: readonly Rename[],
): Promise<void> {
  const { disk, paths } = place;
  const freed = new Set<string>();
  for (const { from, to } of pending) {
    const [source, target] = [pathOf(place, from), pathOf(place, to)];
    if (!(await disk.exists(source))) {
      const before = wal === undefined ? "" : ` It was ${wal}`;
      throw stuck(paths, kind, `${source} is missing (is --wal-dir the same as before?${before})`);
    }
    if (!freed.has(target) && !(await isVacant(disk, target))) {
      const reason = `${source} or ${target} was created since, probably by a start of etcd`;
      throw stuck(paths, kind, reason);
    }
    freed.add(source);
  }
}

async function complete(
  place: DataPlace,
  journal: Journal,
  pending: readonly Rename[],
): Promise<void> {
  const { disk, paths } = place;
  await beginRenames(disk, paths.root);
  for (const rename of pending) {
    const target = pathOf(place, rename.to);
    const parent = parentOf(target);
    if (parent !== parentOf(pathOf(place, rename.from))) {
      await disk.makeDirectory(parent, 0o700);
      await disk.syncDirectory(parentOf(parent));
    }
    assert(await isVacant(disk, target), "a rename overwrites no data");
    await removeDurably(disk, target);
    await disk.rename(pathOf(place, rename.from), target);
    await syncParents(place, [rename]);
  }
  await removeJournal(place, journal);
}

async function removeJournal(place: DataPlace, { kind, scratch = [] }: Journal): Promise<void> {
  const { disk, paths } = place;
  for (const path of scratch) await removeDurably(disk, pathOf(place, path));
  // Remove the temporary file that keeps etcd from starting. After a rejoin, leave it until the new
  // `member` directory has its own guard against etcd.
  if (kind !== "rejoin") await endRenames(disk, paths.root);
  await removeDurably(disk, paths.journal);
}

async function syncParents(place: DataPlace, renames: readonly Rename[]): Promise<void> {
  const ends = renames.flatMap(({ from, to }) => [to, from]);
  for (const parent of new Set(ends.map((path) => parentOf(pathOf(place, path))))) {
    if (await place.disk.exists(parent)) await place.disk.syncDirectory(parent);
  }
}

/** Removes `path`, if it exists, and makes the removal durable. */
export async function removeDurably(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(path))) return;
  await disk.remove(path);
  await disk.syncDirectory(parentOf(path));
}

export function pathOf({ paths }: DataPlace, path: JournalPath): string {
  const directory = path.startsWith("<wal>") ? paths.wal : paths.root;
  return directory.replace(/\/+$/, "") + path.slice(path.indexOf(">") + 1);
}

export function stuck({ root }: DataDirectory, what: string, reason: string): DataDirectoryError {
  return new DataDirectoryError(
    `cannot finish the interrupted ${what} of ${root}: ${reason}; nothing was deleted, see ` +
      '"Interrupted renames" in docs/internals/storage.md',
  );
}
