/**
 * Keeps etcd from starting on Holdfast's data. etcd would mistake the WAL for its own, replay it
 * into an empty store and append to it.
 *
 * The guard is at `member/snap/db`. etcd opens that path before it reads the WAL, and exits. Once a
 * member has started, the guard is a hard link to its store, so that a job which copies the file
 * saves the data. Until then, and on a file system without links, it is a directory.
 *
 * While files are being renamed, the guard may be out of place, so the file `<data>/proxy` serves
 * as a temporary guard. etcd mistakes it for v2 proxy data, and exits. That file cannot be
 * permanent: it would keep blocking etcd after kubeadm's rollback, which replaces only `member`.
 */
import { newestSequence, storeFileOf } from "#backend";
import { closing, errorText, ignoring, parentOf } from "#base";
import type { Disk } from "#io";
import { otherFormatOf } from "#snapshot";
import { pathsOf, entryName } from "./layout.ts";
import { writeWhole } from "./whole-file.ts";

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
 * Returns what `member/snap/db` is: etcd's database file, a link to Holdfast's store or a copy of
 * one, the guard directory, or nothing.
 */
export async function findEtcdStore(
  disk: Disk,
  root: string,
): Promise<"file" | "link" | "guard" | "none"> {
  const path = pathsOf(root).etcdStore;
  if (!(await disk.exists(path))) return "none";
  if (await isDirectory(disk, path)) return "guard";
  const format = await closing(disk.open(path, "read"), otherFormatOf);
  return format?.isStore === true ? "link" : "file";
}

/**
 * Keeps the file at `member/snap/db` under another name, unless it is the store itself. Call it
 * before the first `linkStore` of a process: the file may be a backup that was put there, or all
 * that is left of a lost store. `pruneOtherStores` deletes it if it is neither.
 */
export async function keepOtherStore(disk: Disk, root: string): Promise<void> {
  const { store, etcdStore: path, snapshots } = pathsOf(root);
  const sequence = newestSequence(await disk.list(store));
  if (sequence === undefined || (await findEtcdStore(disk, root)) !== "link") return;
  const identity = await disk.identify?.(path);
  if (identity === (await disk.identify?.(storeFileOf(store, sequence)))) return;
  const aside = await freePath(disk, `${snapshots}/${entryName("otherStore")}`);
  await beginRenames(disk, root);
  await disk.rename(path, aside);
}

/**
 * Makes `member/snap/db` a hard link to the store's file. Call it whenever that file is replaced,
 * since a copy of a stale link would be an old backup. If no link can be made, it leaves the guard
 * directory there, and returns the reason.
 */
export async function linkStore(disk: Disk, root: string): Promise<string | undefined> {
  if (disk.link === undefined) return undefined;
  const { store, etcdStore: path, snapshots } = pathsOf(root);
  const sequence = newestSequence(await disk.list(store));
  if (sequence === undefined) return undefined;
  const [source, draft] = [storeFileOf(store, sequence), `${path}.tmp`];
  const found = await findEtcdStore(disk, root);
  if (found === "link" && (await disk.identify?.(path)) === (await disk.identify?.(source)))
    return undefined;
  try {
    if (await disk.exists(draft)) await disk.remove(draft);
    await disk.link(source, draft);
    if (found === "guard") {
      await beginRenames(disk, root);
      await disk.remove(path);
    }
    await disk.rename(draft, path);
  } catch (error) {
    if (found === "link") await disk.remove(path);
    await guardAgainstEtcd(disk, root);
    return errorText(error);
  }
  await disk.syncDirectory(snapshots);
  await endRenames(disk, root);
  return undefined;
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
    await disk.rename(path, await freePath(disk, `${snapshots}/${entryName("strayEtcdStore")}`));
  }
  // The README is written last, so a guard that has one is already durable.
  const isWhole = found === "link" || (found === "guard" && (await disk.exists(`${path}/README`)));
  if (!isWhole) {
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

async function freePath(disk: Disk, wanted: string): Promise<string> {
  let path = wanted;
  while (await disk.exists(path)) path += "+";
  return path;
}

async function isDirectory(disk: Disk, path: string): Promise<boolean> {
  return (await disk.list(path).catch(ignoring("ENOTDIR"))) !== undefined;
}
