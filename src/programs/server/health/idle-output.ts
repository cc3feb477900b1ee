/**
 * Checks that a path is writable although this host does not write to it yet. Examples are the
 * audit log of a standby, and the backup directory of a member while another member takes the
 * backups.
 */
import { resolve } from "node:path";
import { errorText } from "#base";
import { FileCheck, reachFileSystem } from "#host";
import { diskSpaceOf } from "#io";
import { isHostRoot } from "#native";
import { isS3Url } from "#s3/location";
import type { ServerConfig } from "../config/config.ts";
import { requireWritable } from "../process/writable-paths.ts";

const FREE_BYTES_MIN = 1024 * 1024;

export class IdleOutput {
  /** Why the path cannot be opened for writing. Undefined if no such problem is known. */
  refusal: string | undefined;
  readonly #check: FileCheck;

  constructor(flag: string, path: string, kind: "file" | "directory") {
    const named = `--${flag} ${resolve(path)}`;
    this.#check = new FileCheck(named, async () => {
      this.refusal = await requireWritable(flag, path, kind).then(() => undefined, errorText);
      return this.refusal ?? ((await isFull(path)) ? `the disk of ${named} is full` : undefined);
    });
  }

  /** Creates a check of the backup directory. Undefined if backups are off or go to a bucket. */
  static ofBackups({ flags }: ServerConfig): IdleOutput | undefined {
    const location = flags["backup-location"];
    if (location === "" || isS3Url(location)) return undefined;
    return new IdleOutput("backup-location", location, "directory");
  }

  /** Returns the last check's failure, if any, and starts the next check. */
  check(): string | undefined {
    void this.#check.run();
    return this.#check.failure;
  }
}

/** Whether the file system that holds `path`, or would hold it, is known to be full. */
async function isFull(path: string): Promise<boolean> {
  const found = await reachFileSystem(path);
  if (found === undefined) return false;
  // Btrfs reports no inodes.
  const lacksInodes = found.files > 0 && found.ffree === 0;
  return diskSpaceOf(found, isHostRoot()).freeBytes < FREE_BYTES_MIN || lacksInodes;
}
