/**
 * Reads a snapshot file back to get its Raft index, its revision and its HashKV.
 *
 * A member runs this in a worker thread (snapshot-reader-worker.ts), because hashing a large store
 * takes seconds, and has to build a key index if the store has been compacted.
 */
import type { AppliedPoint } from "#backend";
import { hashRows } from "#mvcc";
import type { Digest, ReadableFile } from "#io";
import { BboltFile, type BucketRow, SnapshotCorrupt, verifySnapshotFile } from "#snapshot";

export interface SnapshotSummary {
  readonly applied: AppliedPoint;
  /** The revision of the snapshot's newest record, or its compaction revision if that is higher. */
  readonly revision: number;
}

export interface SnapshotReader {
  /** Reads the whole file to verify its checksum. Rejects if it is truncated or corrupt. */
  facts(): Promise<SnapshotSummary>;
  /** HashKV at `revision`, as computed by a store that is compacted at `compactRevision`. */
  hash(revision: number, compactRevision: number): Promise<number>;
  close(): Promise<void>;
}

/**
 * Reads a snapshot on the calling thread. Its methods throw SnapshotCorrupt for a corrupt file, or
 * MalformedError for a record that is not a valid KeyValue.
 */
export class FileSnapshotReader implements SnapshotReader {
  readonly #file: ReadableFile;
  readonly #sha256: Digest;

  /** Takes ownership of `file`. */
  constructor(file: ReadableFile, sha256: Digest) {
    this.#file = file;
    this.#sha256 = sha256;
  }

  async facts(): Promise<SnapshotSummary> {
    const file = this.#file;
    const { hasChecksum, dbBytes } = await verifySnapshotFile(file, this.#sha256);
    if (!hasChecksum) {
      const { path } = file;
      throw new SnapshotCorrupt({ path, offset: dbBytes, found: "the end", wanted: "a checksum" });
    }
    const db = await BboltFile.open(file);
    const { compactRevision, ...applied } = await readMeta(db);
    const newest = await db.lastKey("key");
    const mainOfNewest = newest === undefined ? 1 : Number(newest.readBigUInt64BE(0));
    return { applied, revision: Math.max(1, mainOfNewest, compactRevision) };
  }

  async hash(revision: number, compactRevision: number): Promise<number> {
    const db = await BboltFile.open(this.#file, { reusesBuffers: true });
    const found = await hashRows({ open: () => db.rows("key"), revision, compactRevision });
    if (typeof found === "object") return found.hash;
    throw new Error(`revision ${revision} of ${this.#file.path} cannot be hashed: ${found}`);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

export interface SnapshotMeta extends AppliedPoint {
  /** The revision at which the store was last compacted, or -1 if it never was. */
  readonly compactRevision: number;
}

/** Reads a snapshot's `meta` bucket. Throws SnapshotCorrupt. */
export async function readMeta(db: BboltFile): Promise<SnapshotMeta> {
  const meta = { index: 0, term: 0, compactRevision: -1 };
  for await (const rows of db.rows("meta")) for (const row of rows) takeMeta(meta, row);
  return meta;
}

function takeMeta(
  meta: { index: number; term: number; compactRevision: number },
  { key, value }: BucketRow,
): void {
  if (value.length < 8) return;
  const number = Number(value.readBigUInt64BE(0));
  const name = key.latin1Slice();
  if (name === "consistent_index") meta.index = number;
  else if (name === "term") meta.term = number;
  else if (name === "scheduledCompactRev" || name === "finishedCompactRev") {
    meta.compactRevision = Math.max(meta.compactRevision, number);
  }
}
