/**
 * A marker file that records that `--force-new-cluster` has taken effect and has been given at
 * every start since. It reveals a flag that was forgotten in a unit file. After members have been
 * added again, such a flag would otherwise split the cluster as soon as this member starts while
 * its peers are unreachable.
 */
import { parentOf } from "#base";
import type { Disk } from "#io";
import type { DataDirectory } from "./layout.ts";
import { readPeers } from "./peers-file.ts";
import { writeWhole } from "./whole-file.ts";

/**
 * Creates the marker file, whose content does not matter. Call once the entries of
 * --force-new-cluster are durable.
 */
export function markForced(disk: Disk, { forced }: DataDirectory): Promise<void> {
  return writeWhole(disk, forced, Buffer.from("--force-new-cluster has taken effect\n"));
}

/**
 * Removes the marker file, so that --force-new-cluster takes effect when it is next given. Call on
 * a start without the flag.
 */
export async function unmarkForced(disk: Disk, { forced }: DataDirectory): Promise<void> {
  if (!(await disk.exists(forced))) return;
  await disk.remove(forced);
  await disk.syncDirectory(parentOf(forced));
}

/**
 * Whether --force-new-cluster is left over from an earlier use: it has already taken effect, and
 * another member has run since. A member that was added but never started is ignored, because it
 * holds no data, and etcd users repeat the flag to undo such an addition.
 */
export async function isForceLeftOver(disk: Disk, paths: DataDirectory): Promise<boolean> {
  if (!(await disk.exists(paths.forced))) return false;
  const known = await readPeers(disk, paths);
  return known?.members.some((row) => row.id !== known.id && row.clientUrls.length > 0) === true;
}
