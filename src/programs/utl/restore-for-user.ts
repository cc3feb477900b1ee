/**
 * A restore that root runs for a service's user, who often may not read the snapshot. Root builds a
 * draft that only it can reach, and everything else is done with that user's rights.
 */
import { statSync } from "node:fs";
import { copyFile, lstat, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { closing, codeOf } from "#base";
import { type DataDirectory, discardRestore, pathsOf } from "#datadir";
import {
  asUser,
  buildDraft,
  hostDisk,
  lockMemberDirectories,
  type MemberDirectories,
  pinDirectory,
  removeDraft,
} from "#host";

export async function restoreForUser<T>(
  owner: { readonly uid: number; readonly gid: number },
  { dataDirectory, walDirectory }: MemberDirectories,
  restore: (place: MemberDirectories) => Promise<T>,
): Promise<T> {
  const asOwner = <R>(work: (at: MemberDirectories) => Promise<R>): Promise<R> =>
    asUser(owner, { directory: dataDirectory, walDirectory }, (at) =>
      work({ dataDirectory: at.directory, walDirectory: at.walDirectory }),
    );
  const build = (draft: string): Promise<T> =>
    restore({ dataDirectory: draft, walDirectory: undefined }).catch((error: unknown) => {
      if (error instanceof Error)
        error.message = error.message.replaceAll(draft, () => dataDirectory);
      throw error;
    });
  return closing(pinDirectory(`${dataDirectory}/`), async (pinned) => {
    if (statSync(pinned.path).uid !== owner.uid)
      throw new Error(
        `${dataDirectory} is not owned by uid ${owner.uid}; give its real path, not a link`,
      );
    const draft = pathsOf(pinned.path).restoreScratch;
    const lock = await asOwner(lockMemberDirectories);
    try {
      await asOwner(markUnfinished);
      removeDraft(draft);
      const result = await buildDraft(pinned.path, basename(draft), build);
      await asOwner((at) => install(pathsOf(at.dataDirectory, at.walDirectory)));
      return result;
    } catch (error) {
      removeDraft(draft);
      await asOwner((at) => discardRestore({ ...at, disk: hostDisk }));
      throw error;
    } finally {
      await asOwner(() => lock.release());
    }
  });
}

async function markUnfinished({ dataDirectory }: MemberDirectories): Promise<void> {
  await writeFile(pathsOf(dataDirectory).restoreMark, "", { mode: 0o600 });
  await hostDisk.syncDirectory(dataDirectory);
}

async function install(paths: DataDirectory): Promise<void> {
  const draft = pathsOf(paths.restoreScratch);
  await hostDisk.makeDirectory(paths.member, 0o700);
  await move(draft.wal, paths.wal);
  await hostDisk.syncDirectory(dirname(paths.wal));
  await move(draft.root, paths.root);
  await hostDisk.remove(paths.restoreMark);
  await hostDisk.syncDirectory(paths.root);
}

/** Moves file by file, since any directory of the target may exist, and be on a disk of its own. */
async function move(from: string, to: string): Promise<void> {
  if ((await lstat(from)).isDirectory()) {
    await hostDisk.makeDirectory(to, 0o700);
    for (const name of await hostDisk.list(from)) await move(`${from}/${name}`, `${to}/${name}`);
    await hostDisk.syncDirectory(to);
    return hostDisk.remove(from);
  }
  try {
    await hostDisk.rename(from, to);
  } catch (error) {
    if (codeOf(error) !== "EXDEV") throw error;
    await copyFile(from, to);
    await closing(hostDisk.open(to, "write"), (file) => file.sync());
  }
}
