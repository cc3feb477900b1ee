/** Small files that are written as a whole: after a crash there is the old one or the new one. */
import type { Disk } from "../io/index.ts";

/** Settles when it is durable. */
export async function writeWhole(disk: Disk, path: string, bytes: Buffer): Promise<void> {
  const temporary = `${path}.tmp`;
  if (await disk.exists(temporary)) await disk.remove(temporary);
  const file = await disk.open(temporary, "create");
  try {
    await file.writeDurable(bytes, 0);
  } finally {
    await file.close();
  }
  await disk.rename(temporary, path);
  await disk.syncDirectory(parentOf(path));
}

/**
 * Undefined when there is none. One on a bad sector is empty: damaged, as its reader will find. A
 * read that fails once does not show that: what the file held would be given up.
 */
export async function readWhole(disk: Disk, path: string): Promise<Buffer | undefined> {
  if (!(await disk.exists(path))) return undefined;
  return (await readable(disk, path)) ?? (await readable(disk, path)) ?? Buffer.alloc(0);
}

async function readable(disk: Disk, path: string): Promise<Buffer | undefined> {
  try {
    return await disk.readFile(path);
  } catch (error) {
    if ((error as { code?: string }).code === "EIO") return undefined;
    throw error;
  }
}

export function parentOf(path: string): string {
  const at = path.replace(/\/+$/, "").lastIndexOf("/");
  if (at < 0) return ".";
  return at === 0 ? "/" : path.slice(0, at);
}
