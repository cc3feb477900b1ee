/** Verifies a snapshot file's checksum and summarizes its content (UT-02). */
import { unlessMalformed } from "#base";
import type { ReadableFile } from "#io";
import { keyValueKey } from "#wire";
import { BboltFile } from "./bbolt-reader.ts";
import { DbHash } from "./db-hash.ts";
import { SnapshotCorrupt } from "./errors.ts";
import { KeySet } from "./key-set.ts";
import { refuseOtherFormat } from "./other-formats.ts";
import type { StreamHash } from "./types.ts";

export const CHECKSUM_BYTES = 32;
/** Used to detect a trailing checksum: without one, a bbolt file's size is a multiple of this. */
const SECTOR_BYTES = 512;
const READ_BYTES = 1024 * 1024;

export interface SnapshotFile {
  /** Size of the bbolt data, without the checksum. */
  readonly dbBytes: number;
  /** True if the file ends in a valid SHA-256. A plain copy of a db file has none. */
  readonly hasChecksum: boolean;
}

/** Returns the file's trailing SHA-256 without verifying it, or undefined if there is none. */
export async function checksumIn(file: ReadableFile): Promise<Buffer | undefined> {
  const dbBytes = (await file.size()) - CHECKSUM_BYTES;
  if (dbBytes <= 0 || dbBytes % SECTOR_BYTES !== 0) return undefined;
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  await file.read(checksum, dbBytes);
  return checksum;
}

/**
 * Throws SnapshotCorrupt if the checksum is wrong or the size is impossible for a snapshot. `hash`
 * is a new SHA-256, or a function that computes the SHA-256 of the file's first bytes.
 */
export async function verifySnapshotFile(
  file: ReadableFile,
  hash: StreamHash | ((bytes: number) => Promise<Uint8Array>),
): Promise<SnapshotFile> {
  await refuseOtherFormat(file);
  const sizeBytes = await file.size();
  if (sizeBytes > 0 && sizeBytes % SECTOR_BYTES === 0) {
    return { dbBytes: sizeBytes, hasChecksum: false };
  }
  const dbBytes = sizeBytes - CHECKSUM_BYTES;
  const wanted = await checksumIn(file);
  if (wanted === undefined) {
    throw new SnapshotCorrupt({
      path: file.path,
      offset: sizeBytes,
      found: `${sizeBytes} bytes`,
      wanted: "whole pages and a checksum of 32 bytes: the file may be truncated",
    });
  }
  const computed = Buffer.from(
    await (typeof hash === "function" ? hash(dbBytes) : digestOf(file, dbBytes, hash)),
  );
  if (!computed.equals(wanted)) {
    throw new SnapshotCorrupt({
      path: file.path,
      offset: dbBytes,
      found: `the checksum ${wanted.toString("hex")}`,
      wanted: computed.toString("hex"),
    });
  }
  return { dbBytes, hasChecksum: true };
}

async function digestOf(
  file: ReadableFile,
  dbBytes: number,
  hash: StreamHash,
): Promise<Uint8Array> {
  const bytes = Buffer.allocUnsafeSlow(READ_BYTES);
  for (let offset = 0; offset < dbBytes;) {
    const read = await file.read(bytes.subarray(0, Math.min(READ_BYTES, dbBytes - offset)), offset);
    if (read === 0) break;
    hash.update(bytes.subarray(0, read));
    offset += read;
  }
  return hash.digest();
}

/** What `snapshot status` prints. */
export interface SnapshotStatus {
  readonly hash: number;
  /** Main revision of the newest record; 0 for an empty store. */
  readonly revision: number;
  /** Live keys at the latest revision, as etcdutl counts since 3.6. */
  readonly totalKey: number;
  readonly totalSize: number;
  /** The value of `storageVersion` in bucket `meta`, or "" if there is none. */
  readonly version: string;
}

/**
 * Computes what `snapshot status` prints. With `countsRows`, `totalKey` is the number of rows in
 * all buckets, as in etcd 3.5 and earlier.
 */
export async function snapshotStatus(
  file: ReadableFile,
  countsRows = false,
): Promise<SnapshotStatus> {
  const db = await BboltFile.open(file, { reusesBuffers: true });
  const hash = new DbHash({ leavesLocalOut: false });
  const liveKeys = new KeySet();
  let rowCount = 0;
  let revision = 0;
  let version = "";
  for (const name of db.bucketNames) {
    hash.bucket(name);
    for await (const rows of db.rows(name)) {
      for (const { key, value } of rows) {
        hash.row(key, value);
        if (name === "key") countKey(liveKeys, key, value, file.path);
        if (name === "meta" && key.latin1Slice() === "storageVersion") version = value.toString();
      }
      rowCount += rows.length;
      const newest = rows.at(-1)?.key;
      if (name === "key" && newest !== undefined && newest.length >= 8) {
        revision = Number(newest.readBigUInt64BE(0));
      }
    }
  }
  return {
    hash: hash.value,
    revision,
    totalKey: countsRows ? rowCount : liveKeys.size,
    totalSize: db.sizeBytes,
    version,
  };
}

/** Length of a revision in bucket `key`. A tombstone has one more byte. */
const REVISION_BYTES = 17;

function countKey(live: KeySet, revision: Buffer, value: Buffer, path: string): void {
  const key = unlessMalformed(() => keyValueKey(value));
  if (key === undefined) {
    const found = `an invalid key-value record in bucket key, at key ${revision.toString("hex")}`;
    throw new SnapshotCorrupt(
      { path, offset: 0, found, wanted: "a key-value record" },
      `snapshot file ${path} is corrupt: it has ${found}; take another snapshot, or use a backup`,
    );
  }
  if (revision.length > REVISION_BYTES) live.delete(key);
  else live.add(key);
}
