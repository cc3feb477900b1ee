/** Both are infinite on a file system without a size. */
export interface DiskSpaceFound {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** Reads the result of statfs(2). */
export function diskSpaceOf(
  found: Readonly<Record<"bavail" | "blocks" | "frsize", number>>,
): DiskSpaceFound {
  // A ramfs, a tmpfs with size=0 and some FUSE file systems leave the counts undefined, as zero.
  if (found.blocks === 0) return { freeBytes: Infinity, totalBytes: Infinity };
  // The counts are in fragments. `bsize` is the best size of a transfer, which virtiofs can set to
  // 256 times as much.
  return { freeBytes: found.bavail * found.frsize, totalBytes: found.blocks * found.frsize };
}
