/**
 * Writes a snapshot file with a trailing SHA-256, as etcd's tools expect, and verifies it by
 * reading it back from disk.
 *
 * Verification shows that the bytes are those written (SHA-256), that every page and row is
 * readable, that the file is at the expected Raft index, and that keys, values, attached leases and
 * history match the running store (HashKV at the revision where the snapshot began). Rows of the
 * other tables (leases, users, members) were checked against their own checksums when the snapshot
 * was made, and are covered by the SHA-256 from then on.
 */
import type { AppliedPoint } from "#backend";
import type { HashOutcome } from "#mvcc";
import type { Digest } from "#io";
import type { SnapshotReader } from "./snapshot-reader.ts";

/** The snapshot file's content does not match the running member. */
export class SnapshotMismatch extends Error {
  constructor(path: string, found: string, wanted: string) {
    super(`backup ${path} has ${found}, but the member has ${wanted}`);
    this.name = "SnapshotMismatch";
  }
}

/** Yields a snapshot's chunks and then their SHA-256. */
export async function* withChecksum(
  chunks: AsyncIterable<Uint8Array>,
  sha256: Digest,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    sha256.update(chunk);
    yield chunk;
  }
  yield sha256.digest();
}

export interface CheckSnapshotOptions {
  readonly path: string;
  readonly reader: SnapshotReader;
  /** The applied index and term at which the snapshot was taken. */
  readonly applied: AppliedPoint;
  /** The revision in the file's name. */
  readonly revision: number;
  /** The member's HashKV at a revision that the snapshot contains, or the error from hashing. */
  readonly wanted: HashOutcome | Error;
}

/**
 * Verifies a snapshot file. Throws SnapshotMismatch if it does not match
 * the member, and rethrows errors from the reader and from the member's HashKV.
 */
export async function checkSnapshotFile(options: CheckSnapshotOptions): Promise<void> {
  const { path, reader, applied, revision, wanted } = options;
  if (wanted instanceof Error) throw wanted;
  const found = await reader.facts();
  if (found.applied.index !== applied.index || found.applied.term !== applied.term) {
    const shown = (at: AppliedPoint): string => `index ${at.index} of term ${at.term}`;
    throw new SnapshotMismatch(path, shown(found.applied), shown(applied));
  }
  if (found.revision !== revision) {
    throw new SnapshotMismatch(path, `revision ${found.revision}`, `revision ${revision}`);
  }
  const { hashRevision } = wanted;
  const hash = await reader.hash(hashRevision, wanted.compactRevision);
  if (hash !== wanted.hash) {
    const shown = (value: number): string => `HashKV ${value} at revision ${hashRevision}`;
    throw new SnapshotMismatch(path, shown(hash), shown(wanted.hash));
  }
}
