/** Small files that are replaced atomically: a crash leaves either the old or the new content. */
import { closing, codeOf, errorText, ignoring, parentOf } from "#base";
import type { Disk } from "#io";

export type OnUnreadable = (error: string) => void;

/** Replaces the file atomically, and resolves when it is durable. */
export async function writeWhole(disk: Disk, path: string, bytes: Buffer): Promise<void> {
  const temporary = `${path}.tmp`;
  if (await disk.exists(temporary)) await disk.remove(temporary);
  await closing(disk.open(temporary, "create"), (file) => file.writeDurable(bytes, 0));
  await disk.rename(temporary, path);
  await disk.syncDirectory(parentOf(path));
}

/**
 * Reads the file, or returns undefined if it is missing. An EIO may be transient, so the read is
 * retried once. After a second EIO it calls `onUnreadable`, which may throw, and returns an empty
 * buffer, which callers treat as corrupt.
 */
export async function readWhole(
  disk: Disk,
  path: string,
  onUnreadable?: OnUnreadable,
): Promise<Buffer | undefined> {
  if (!(await disk.exists(path))) return undefined;
  try {
    return (await disk.readFile(path).catch(ignoring("EIO"))) ?? (await disk.readFile(path));
  } catch (error) {
    if (codeOf(error) !== "EIO") throw error;
    onUnreadable?.(errorText(error));
    return Buffer.alloc(0);
  }
}
