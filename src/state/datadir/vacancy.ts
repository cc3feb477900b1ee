/**
 * Which directories count as empty. A data or WAL directory is often a mount point, so it cannot be
 * removed or renamed, and it may hold the file system's `lost+found`.
 */
import { ignoring } from "#base";
import type { Disk } from "#io";
import { entryName, entryAt } from "./layout.ts";

/** Entries that are not a member's data and always stay in place: the lock, and `lost+found`. */
function isPermanentEntry(name: string): boolean {
  return name === entryName("lock") || name === entryName("lostAndFound");
}

/**
 * Whether `path` is missing, or holds nothing but the lock, `lost+found` and vacant directories.
 */
export async function isVacant(
  disk: Disk,
  path: string,
  ignored: readonly string[] = [],
): Promise<boolean> {
  if (!(await disk.exists(path))) return true;
  const names = await listIfDirectory(disk, path);
  if (names === undefined) return false;
  for (const name of names) {
    if (entryAt(`<any>/${name}`)?.restore === "keeps" || ignored.includes(name)) continue;
    if (!(await isVacant(disk, `${path}/${name}`))) return false;
  }
  return true;
}

/** Removes `path` recursively, except for mount points with their lock and `lost+found`. */
export async function removeAroundMounts(disk: Disk, path: string): Promise<void> {
  if (!(await disk.exists(path))) return;
  for (const name of (await listIfDirectory(disk, path)) ?? []) {
    if (!isPermanentEntry(name)) await removeAroundMounts(disk, `${path}/${name}`);
  }
  if (((await listIfDirectory(disk, path)) ?? []).length > 0) return;
  await disk.remove(path).catch(ignoring("EBUSY"));
}

function listIfDirectory(disk: Disk, path: string): Promise<string[] | undefined> {
  return disk.list(path).catch(ignoring("ENOTDIR"));
}
