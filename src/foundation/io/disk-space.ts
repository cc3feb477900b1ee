import { humanBytes } from "#base";

/** Both are infinite on a file system without a size. */
export interface DiskSpaceFound {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** The `type` of ext2, ext3 and ext4. */
const EXT_MAGIC = 0xef53;
/** ext4 keeps this many blocks even from root. */
const EXT_KEPT_BLOCKS_MAX = 4_096;

/** Reads the result of statfs(2), for a process that is the machine's root or not. */
export function diskSpaceOf(
  found: Readonly<Record<"bavail" | "bfree" | "blocks" | "frsize" | "type", number>>,
  isHostRoot = false,
): DiskSpaceFound {
  // A ramfs, a tmpfs with size=0 and some FUSE file systems leave the counts undefined, as zero.
  if (found.blocks === 0) return { freeBytes: Infinity, totalBytes: Infinity };
  // `bavail` omits the 5 % that ext4 reserves for root, as which kubeadm runs the member. On other
  // file systems, such as btrfs, `bfree` includes space that nobody can use.
  const isPrivileged = isHostRoot && found.type === EXT_MAGIC;
  const free = Math.max(found.bavail, isPrivileged ? found.bfree - EXT_KEPT_BLOCKS_MAX : 0);
  // The counts are in fragments. `bsize` is the best size of a transfer, which virtiofs can set to
  // 256 times as much.
  return { freeBytes: free * found.frsize, totalBytes: found.blocks * found.frsize };
}

/** An operation does not fit on the disk of `path`. It has left nothing behind. */
export class DiskTooFull extends Error {
  readonly code = "ENOSPC";
  readonly path: string;
  readonly neededBytes: number;

  constructor(path: string, neededBytes: number, freeBytes: number) {
    super(
      `ENOSPC: no space left on device (${path}): about ${humanBytes(neededBytes)} are needed, ` +
        `and ${humanBytes(freeBytes)} are free`,
    );
    this.path = path;
    this.neededBytes = neededBytes;
  }
}
