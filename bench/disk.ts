/** Disk space, and the page cache of a data directory. Linux only. */
import { execFileSync } from "node:child_process";
import { closeSync, fdatasyncSync, openSync, readdirSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";

const BLOCK_BYTES = 512;

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

export function freeBytes(directory: string): number {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize;
}

/** The allocated size of the files in a directory. A running member may delete some meanwhile. */
export function usedBytes(directory: string): number {
  const blocks = filesIn(directory).map(
    (path) => statSync(path, { throwIfNoEntry: false })?.blocks,
  );
  return blocks.reduce((sum: number, count = 0) => sum + count * BLOCK_BYTES, 0);
}

/**
 * Evicts the files in a directory, and no others, from the page cache. The member must be stopped,
 * because the kernel keeps mapped pages. It also keeps dirty ones, so each file is synced first.
 */
export function evictFromPageCache(directory: string): void {
  for (const path of filesIn(directory)) {
    const file = openSync(path, "r");
    fdatasyncSync(file);
    closeSync(file);
    // Node.js has no posix_fadvise.
    execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
  }
}
