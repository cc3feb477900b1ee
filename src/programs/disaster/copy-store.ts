/**
 * Copies a member's store, so that recovery never modifies the original. With reflinks (XFS, Btrfs)
 * the copy takes no time or space; otherwise free space is checked first.
 */
import { constants, copyFileSync, mkdirSync, readdirSync, statfsSync, statSync } from "node:fs";
import { chmod } from "node:fs/promises";
import { newestSequence, storeFileOf } from "#backend";
import { failureOf, hostDisk } from "#host";
import { diskSpaceOf, type OpenFile } from "#io";

const CHUNK_BYTES = 4 * 1024 * 1024;
const MODE = 0o600;

export class NoSpace extends Error {
  constructor(place: string, needBytes: number, freeBytes: number) {
    super(
      `${place}: ${megabytes(needBytes)} are needed, ${megabytes(freeBytes)} are free; free up ` +
        "space, or copy the data directory to a larger disk and recover the copy",
    );
    this.name = "NoSpace";
  }
}

/** Throws NoSpace unless `needBytes` are free at `place`, which must exist. */
export function checkSpace(place: string, needBytes: number): void {
  const { freeBytes } = diskSpaceOf(statfsSync(place));
  if (freeBytes < needBytes) throw new NoSpace(place, needBytes, freeBytes);
}

function megabytes(bytes: number): string {
  return `${Math.ceil(bytes / 1e6)} MB`;
}

/**
 * Durably copies the newest store file in `source` to `target`, creating that directory. Throws
 * NoSpace unless `reserveBytes` stay free after the copy. `onBytes` reports progress.
 */
export async function copyStore(
  source: string,
  target: string,
  reserveBytes: number,
  onBytes: (done: number, of: number) => void,
): Promise<void> {
  mkdirSync(target, { recursive: true, mode: 0o700 });
  const sequence = newestSequence(readdirSync(source));
  if (sequence === undefined) return;
  const from = storeFileOf(source, sequence);
  const into = storeFileOf(target, sequence);
  if (tryReflink(from, into)) {
    await chmod(into, MODE);
    checkSpace(target, reserveBytes);
  } else {
    checkSpace(target, statSync(from).size + reserveBytes);
    await copyBytes(from, into, onBytes);
  }
  const file = await hostDisk.open(into, "write");
  await file.sync();
  await file.close();
  await hostDisk.syncDirectory(target);
}

/** Copies the file as a reflink. Returns false if the file system does not support that. */
function tryReflink(from: string, into: string): boolean {
  try {
    copyFileSync(from, into, constants.COPYFILE_FICLONE_FORCE | constants.COPYFILE_EXCL);
    return true;
  } catch (error) {
    const code = failureOf(error);
    if (code === "EEXIST" || code === "ENOENT") throw error;
    return false;
  }
}

async function copyBytes(
  from: string,
  into: string,
  onBytes: (done: number, of: number) => void,
): Promise<void> {
  const source = await hostDisk.open(from, "read");
  let target: OpenFile | undefined;
  try {
    if (await hostDisk.exists(into)) await hostDisk.remove(into);
    target = await hostDisk.open(into, "create");
    const sizeBytes = await source.size();
    const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    for (let offset = 0; offset < sizeBytes;) {
      const count = await source.read(chunk, offset);
      if (count === 0) break;
      await target.write(chunk.subarray(0, count), offset);
      offset += count;
      onBytes(offset, sizeBytes);
    }
  } finally {
    await target?.close();
    await source.close();
  }
}
