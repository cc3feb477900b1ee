/** Copies the store of a member that may be running, for `ctl backup`. */
import { type FileHandle, open, readdir } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { newestSequence, storeFileOf } from "#backend";
import { closing } from "#base";
import { CliError } from "#cli";
import { findDataDirectory } from "#datadir";
import { asMemberUser, hostDisk } from "#host";
import { withScratch } from "./scratch.ts";
import { copyStoreFile } from "./store-file.ts";

/**
 * How much of the file's start is read to detect a commit. It covers LMDB's two meta pages at any
 * page size, and every commit rewrites one of them.
 */
const HEAD_BYTES = 128 * 1024;
const ATTEMPTS_MAX = 10;
const BLOCK_BYTES = 1024 * 1024;

async function headOf(file: FileHandle): Promise<Buffer> {
  return (await file.read(Buffer.alloc(HEAD_BYTES), { position: 0 })).buffer;
}

/**
 * Updates `copy` to match `path`, writing only the blocks that differ. While the files are in the
 * page cache, that is faster than copying again.
 */
export function updateCopy(path: string, copy: string): Promise<void> {
  return closing(open(path), (from) => closing(open(copy, "r+"), (to) => copyChanges(from, to)));
}

async function copyChanges(from: FileHandle, to: FileHandle): Promise<void> {
  const [wanted, found] = [Buffer.alloc(BLOCK_BYTES), Buffer.alloc(BLOCK_BYTES)];
  for (let position = 0; ;) {
    const [source, target] = await Promise.all([
      from.read(wanted, { position }),
      to.read(found, { position }),
    ]);
    if (source.bytesRead === 0) return await to.truncate(position);
    const block = wanted.subarray(0, source.bytesRead);
    const isSame = block.equals(found.subarray(0, target.bytesRead));
    position += isSame ? block.length : (await to.write(block, { position })).bytesWritten;
  }
}

/**
 * Calls `use` with a temporary copy of the store's last commit, created next to the path `beside`.
 * A copy made between two commits is consistent, because LMDB does not overwrite a commit's pages
 * before the next commit.
 */
export async function withStoreCopy<T>(
  dataDirectory: string,
  beside: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  // The backup may be given to the member's user, so it must hold only what that user can read.
  const asUser = <R>(work: (at: { directory: string }) => Promise<R>) =>
    asMemberUser({ directory: dataDirectory }, work);
  const { store } = await asUser(({ directory }) => findDataDirectory(hostDisk, directory));
  const openNewest = async (): Promise<FileHandle> =>
    open(storeFileOf(store, newestSequence(await readdir(store)) ?? 1));
  const parent = dirname(resolve(beside));
  await hostDisk.makeDirectory(parent, 0o700);
  const place = { parent, name: "backup", remedy: "choose another --backup-dir" };
  return await withScratch(place, async (scratch) => {
    const copy = join(scratch, "store.mdb");
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const isWhole = await closing(asUser(openNewest), async (file) => {
        const head = await headOf(file);
        const path = `/dev/fd/${file.fd}`;
        await (attempt === 0 ? copyStoreFile(path, copy) : updateCopy(path, copy));
        return head.equals(await headOf(file));
      });
      if (isWhole) return await use(copy);
    }
    throw new CliError(
      `the store in ${dataDirectory} changes faster than it can be copied; stop the member, ` +
        "or use `etcdctl snapshot save`, which includes the v2 keys",
    );
  });
}
