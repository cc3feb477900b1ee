/** Moves an unusable store or WAL out of the way, and keeps it for investigation. */
import type { Disk } from "#io";
import type { Lineage, Permit } from "#lineage";
import { type Rename, runJournal } from "./journal.ts";
import { type DataDirectory, entryName } from "./layout.ts";
import { walFilesToMove } from "./move-aside.ts";

/** How many damaged stores, and how many damaged WALs, are kept. The oldest is removed first. */
export const STORES_ASIDE_MAX = 2;
const PREFIX = entryName("damagedStore");
const LOG_MARK = entryName("damagedWal");

/** Moves the closed store aside, leaves an empty directory, and returns the store's new path. */
export async function setStoreAside(
  disk: Disk,
  paths: DataDirectory,
  permit: Permit,
  data: Lineage | undefined,
): Promise<string> {
  permit.assertCovers(data);
  const place = await keepStore(disk, paths, paths.store);
  await disk.makeDirectory(paths.store, 0o700);
  await disk.syncDirectory(paths.member);
  return place;
}

/** Renames `directory`, a sibling of the store, to `store.damaged-<n>` and returns that path. */
export async function keepStore(
  disk: Disk,
  paths: DataDirectory,
  directory: string,
): Promise<string> {
  const parent = paths.member;
  const numbers = (await disk.list(parent))
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => Number(name.slice(PREFIX.length)))
    .sort((a, b) => a - b);
  const place = `${parent}/${PREFIX}${(numbers.at(-1) ?? 0) + 1}`;
  await disk.rename(directory, place);
  await disk.syncDirectory(parent);
  const surplus = numbers.slice(0, Math.max(0, numbers.length + 1 - STORES_ASIDE_MAX));
  for (const number of surplus) await disk.remove(`${parent}/${PREFIX}${number}`);
  return place;
}

/** Sets the WAL aside file by file, because its directory may be a mount point. */
export async function setLogAside(
  disk: Disk,
  paths: DataDirectory,
  permit: Permit,
  data: Lineage | undefined,
): Promise<void> {
  permit.assertCovers(data);
  const { wal } = paths;
  if (!(await disk.exists(wal))) return;
  const names = await walFilesToMove({ disk, paths });
  const numberOf = (name: string): number => Number(name.split(LOG_MARK)[1]);
  const asides = names.filter((name) => name.includes(LOG_MARK));
  const next = Math.max(0, ...asides.map(numberOf)) + 1;
  for (const name of asides) {
    if (numberOf(name) <= next - STORES_ASIDE_MAX) await disk.remove(`${wal}/${name}`);
  }
  const renames = names
    .filter((name) => !name.includes(LOG_MARK))
    .map((name): Rename => ({ from: `<wal>/${name}`, to: `<wal>/${name}${LOG_MARK}${next}` }));
  await runJournal({ disk, paths }, { kind: "move", renames });
}
