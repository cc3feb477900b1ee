/**
 * Keeps etcd from starting on Holdfast's data. etcd would mistake the WAL for its own, replay it
 * into an empty store and append to it.
 *
 * The guard is a directory at `member/snap/db`. etcd opens that path before it reads the WAL, and
 * exits. The guard moves with `member`.
 *
 * While files are being renamed, the guard may be out of place, so the file `<data>/proxy` serves
 * as a temporary guard. etcd mistakes it for v2 proxy data, and exits. That file cannot be
 * permanent: it would keep blocking etcd after kubeadm's rollback, which replaces only `member`.
 */
import { ignoring, parentOf } from "#base";
import type { Disk } from "#io";
import { pathsOf, entryName } from "./layout.ts";
import { writeWhole } from "./whole-file.ts";

/**
 * A warning about backup jobs that copy member/snap/db. Such jobs cannot be made to fail, so they
 * would silently save nothing.
 */
export const FILE_COPY_WARNING =
  "under Holdfast, member/snap/db is a directory without data, so a backup job that copies it " +
  'still succeeds but saves nothing; change such jobs to "etcdctl snapshot save", or set ' +
  "--backup-location. Remove Gardener's etcd-backup-restore first: it takes that directory for " +
  "corruption, and deletes the data";

const GUARD_OWNER = "This data belongs to Holdfast.";
const GUARD_NOTE = Buffer.from(
  `${GUARD_OWNER} This directory keeps etcd from starting on it and damaging it.\n` +
    "Do not remove it. Start Holdfast, or convert the data with: holdfast utl export-to-etcd\n" +
    "A copy of this directory is no backup. Make one with: etcdctl snapshot save FILE\n",
);

const STAND_IN = Buffer.from(
  "Holdfast was interrupted while it moved files here, and this file keeps etcd from starting.\n" +
    "Start Holdfast, or repeat the interrupted command. That removes this file.\n" +
    "If it is still here after a finished export to etcd, delete it.\n",
);

/**
 * Returns what `member/snap/db` is: etcd's database file, the guard directory that keeps etcd from
 * starting, or nothing.
 */
export async function findEtcdStore(disk: Disk, root: string): Promise<"file" | "guard" | "none"> {
  const path = pathsOf(root).etcdStore;
  if (!(await disk.exists(path))) return "none";
  return (await isDirectory(disk, path)) ? "guard" : "file";
}

/**
 * Whether `path` is the guard directory that keeps etcd from starting on Holdfast's data. It is
 * recognized by its README, so a copy under another name matches too.
 */
export async function isEtcdGuard(disk: Disk, path: string): Promise<boolean> {
  const note = await disk.readFile(`${path}/README`).catch(ignoring("ENOENT", "EISDIR"));
  return note?.toString().startsWith(GUARD_OWNER) === true;
}

/**
 * Creates the guard that keeps etcd from starting on this directory, and resolves when it is
 * durable. Call only on a directory in Holdfast's format.
 */
export async function guardAgainstEtcd(disk: Disk, root: string): Promise<void> {
  const { etcdStore: path, member, snapshots } = pathsOf(root);
  const found = await findEtcdStore(disk, root);
  if (found === "file") {
    // Move etcd's database file aside. It was created when etcd was started on Holdfast data that
    // had no guard.
    let aside = `${snapshots}/${entryName("strayEtcdStore")}`;
    while (await disk.exists(aside)) aside += "+";
    await disk.rename(path, aside);
  }
  // The README is written last, so a guard that has one is already durable.
  if (found !== "guard" || !(await disk.exists(`${path}/README`))) {
    try {
      await disk.makeDirectory(snapshots, 0o700);
      await disk.syncDirectory(member);
      await writeGuard(disk, path);
    } catch (error) {
      // Go on without the guard if the disk is full: the member must start so that space can be
      // freed. The next start tries again to create the guard.
      return ignoring("ENOSPC")(error);
    }
  }
  await endRenames(disk, root);
}

/** Creates the guard directory and its README at `path`. The parent directory must exist. */
export async function writeGuard(disk: Disk, path: string): Promise<void> {
  await disk.makeDirectory(path, 0o700);
  await disk.syncDirectory(parentOf(path));
  await writeWhole(disk, `${path}/README`, GUARD_NOTE);
}

/**
 * Writes the temporary guard file, which keeps etcd from starting whatever is in `member`.
 * `endRenames` or `guardAgainstEtcd` removes it.
 */
export async function beginRenames(disk: Disk, root: string): Promise<void> {
  if (await disk.exists(pathsOf(root).guardStandIn)) await disk.syncDirectory(root);
  else await writeWhole(disk, pathsOf(root).guardStandIn, STAND_IN);
}

export async function endRenames(disk: Disk, root: string): Promise<void> {
  const path = pathsOf(root).guardStandIn;
  // The temporary guard is a file. A directory at this path belongs to etcd, so leave it.
  if (!(await disk.exists(path)) || (await isDirectory(disk, path))) return;
  await disk.remove(path);
  await disk.syncDirectory(root);
}

async function isDirectory(disk: Disk, path: string): Promise<boolean> {
  return (await disk.list(path).catch(ignoring("ENOTDIR"))) !== undefined;
}
