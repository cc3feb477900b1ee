/**
 * Atomically moves all of a member's data aside (journal.ts). A separate WAL is moved file by file,
 * because its directory holds a lock and may be a mount point. The data ends up in:
 *
 *   <data>/member.quarantine-<label>        after a move or a rejoin
 *   <wal>/<file>.quarantine-<label>
 *   <data>/before-disaster-<label>/member   after a recovery
 *   <wal>.before-disaster-<label>/<file>    or inside <wal>
 */
import { parentOf } from "#base";
import type { Lineage, Permit } from "#lineage";
import {
  type DataPlace,
  finishJournal,
  type JournalPath,
  pathOf,
  type Rename,
  runJournal,
} from "./journal.ts";
import { entryName, entryAt, entriesIn, QUARANTINE_MARK } from "./layout.ts";
import { isVacant } from "./vacancy.ts";

const MOVED = entriesIn("").filter(({ aside }) => aside === "moves");

/**
 * A request to move the member's data aside without installing new data. Kind "move" also moves
 * rejoin.json; kind "rejoin" leaves it in place.
 */
interface Quarantine {
  readonly kind: "move" | "rejoin";
  readonly label: string;
}

/**
 * A request to replace the member's data. The caller has built and synced the new data at
 * `recoveryPaths`.
 */
export interface RecoveryMove {
  readonly kind: "recovery";
  readonly label: string;
  /** Where the new and the old WAL lie, relative to a WAL directory outside `member`. */
  readonly wal: "beside" | "inside" | undefined;
}

export interface RecoveryPaths<Path = string> {
  /** The data directory in which the recovered member's new data is built. */
  readonly draft: Path;
  readonly kept: Path;
  readonly wal: { readonly draft: Path; readonly kept: Path } | undefined;
}

/** Moves a stopped member's data aside, and returns the directory that now holds it. */
export function moveMemberAside(
  place: DataPlace,
  move: Quarantine | RecoveryMove,
  permit: Permit,
  data: Lineage | undefined,
): Promise<string> {
  permit.assertCovers(data);
  return resumeMove(place, move);
}

/**
 * Moves the member's data aside without checking a permit. Call it directly only to finish a move
 * that an earlier run has decided and recorded. index.ts must not export it, so that other modules
 * cannot skip the check.
 */
export async function resumeMove(
  place: DataPlace,
  move: Quarantine | RecoveryMove,
): Promise<string> {
  // First finish any renames that an earlier call left undone because of a disk error.
  await finishJournal(place);
  return move.kind === "recovery" ? replace(place, move) : quarantine(place, move);
}

export function recoveryPaths(place: DataPlace, move: RecoveryMove): RecoveryPaths {
  const { draft, kept, wal } = recoveryLayout(move);
  return {
    draft: pathOf(place, draft),
    kept: pathOf(place, kept),
    wal: wal && { draft: pathOf(place, wal.draft), kept: pathOf(place, wal.kept) },
  };
}

export function recoveryLayout({ label, wal }: RecoveryMove): RecoveryPaths<JournalPath> {
  const kept = entryName("beforeRecovery", label);
  const prefix = wal === "inside" ? "<wal>/" : "<wal>.";
  return {
    draft: `<data>/${entryName("recoveryDraft")}`,
    kept: `<data>/${kept}`,
    wal: wal && { draft: `${prefix}${entryName("walDraft")}`, kept: `${prefix}${kept}` },
  };
}

async function quarantine(place: DataPlace, { kind, label }: Quarantine): Promise<string> {
  const { disk, paths } = place;
  const { member } = paths;
  let suffix = QUARANTINE_MARK + label;
  const isMoved = (await disk.exists(member + suffix)) && (await isVacant(disk, member));
  const stays = [isMoved && "member", kind === "rejoin" && "rejoin"];
  const own = MOVED.filter((entry) => !stays.includes(entry.kind));
  const sources = await existing(place, [
    ...own.map(({ path }): JournalPath => `<data>/${path}`),
    ...(await separateWalFiles(place)).map((name): JournalPath => `<wal>/${name}`),
  ]);
  const targetOf = (source: JournalPath): JournalPath => `${source}${suffix}`;
  // If a target already exists, lengthen the suffix. The label in it is a time in seconds, so two
  // moves can have the same label.
  while ((await existing(place, sources.map(targetOf))).length > 0) suffix += "+";
  await runJournal(place, { kind, renames: sources.map((from) => ({ from, to: targetOf(from) })) });
  return member + suffix;
}

async function replace(place: DataPlace, move: RecoveryMove): Promise<string> {
  const { disk, paths } = place;
  const { draft, kept, wal } = recoveryLayout(move);
  // Move rejoin.json too. If it stayed, the next start would move the recovered data aside.
  // A host that is restored may have no `member`.
  const own: string[] = [];
  for (const { path } of MOVED) if (await disk.exists(`${paths.root}/${path}`)) own.push(path);
  const renames = between("<data>", kept, own);
  if (wal !== undefined) {
    renames.push(...between("<wal>", wal.kept, await separateWalFiles(place)));
    renames.push(...between(wal.draft, "<wal>", await disk.list(pathOf(place, wal.draft))));
  }
  renames.push(...between(draft, "<data>", [entryName("member")]));
  const scratch = wal === undefined ? [draft] : [draft, wal.draft];
  await runJournal(place, { kind: "recovery", renames, scratch });
  return pathOf(place, kept);
}

/** The renames that take `names` from one directory to another. */
export function between(from: JournalPath, to: JournalPath, names: readonly string[]): Rename[] {
  return names.map((name) => ({ from: `${from}/${name}`, to: `${to}/${name}` }));
}

/** Lists the files of a separate WAL directory. Empty if the WAL is inside `member`. */
export async function separateWalFiles(place: DataPlace): Promise<string[]> {
  const { disk, paths } = place;
  if (!(await disk.exists(paths.wal)) || (await isWalInMember(place))) return [];
  return walFilesToMove(place);
}

/**
 * The files to move out of the WAL directory, which must exist. If it is also the data or member
 * directory, only WAL segments are returned.
 */
export async function walFilesToMove(place: DataPlace): Promise<string[]> {
  const { disk, paths } = place;
  const stays = (name: string): boolean => entryAt(`<wal>/${name}`)?.aside === "keeps";
  const names = (await disk.list(paths.wal)).filter((name) => !stays(name));
  const isShared =
    (await isSame(place, paths.wal, paths.root)) || (await isSame(place, paths.wal, paths.member));
  return isShared ? names.filter((name) => name.includes(".wal")) : names;
}

async function isWalInMember(place: DataPlace): Promise<boolean> {
  const { member, wal } = place.paths;
  for (let path = wal; path !== parentOf(path) && !path.endsWith(".."); path = parentOf(path)) {
    if (await isSame(place, path, member)) return true;
  }
  return false;
}

/** Whether two paths are the same directory. The flags may spell one directory in two ways. */
export async function isSame(
  { disk }: Pick<DataPlace, "disk">,
  a: string,
  b: string,
): Promise<boolean> {
  return ((await disk.identify?.(a)) ?? a) === ((await disk.identify?.(b)) ?? b);
}

async function existing(place: DataPlace, all: readonly JournalPath[]): Promise<JournalPath[]> {
  const found: JournalPath[] = [];
  for (const path of all) if (await place.disk.exists(pathOf(place, path))) found.push(path);
  return found;
}
