/**
 * A WAL segment is preallocated, so nearly all of its 64 MB are zeros. Writing them out delays the
 * next sync of every test on the machine.
 */
import { cpSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { pathsOf } from "#datadir";

const ZEROS = Buffer.alloc(64 * 1024);
/** Segments, and the spare one that the WAL prepares. */
const PREALLOCATED = /\.(wal|tmp)$/;

/** Like `writeFileSync`, but the zeros at the end become a hole. */
export function writeSparsely(path: string, bytes: Buffer, mode?: number): void {
  let end = bytes.length;
  while (end >= ZEROS.length && ZEROS.equals(bytes.subarray(end - ZEROS.length, end))) {
    end -= ZEROS.length;
  }
  writeFileSync(path, bytes.subarray(0, end), { mode });
  truncateSync(path, bytes.length);
}

/** Copies a directory that holds a WAL. */
export function copyData(from: string, to: string): void {
  const filter = (source: string, target: string): boolean => {
    const stats = PREALLOCATED.test(source) ? statSync(source) : undefined;
    if (stats?.isFile() !== true) return true;
    writeSparsely(target, readFileSync(source), stats.mode);
    return false;
  };
  cpSync(from, to, { recursive: true, filter });
}

/** Makes a copied data directory look like a volume snapshot, which has no new creation time. */
export function asVolumeSnapshot(dataDirectory: string): void {
  rmSync(pathsOf(dataDirectory).birth, { force: true });
}
