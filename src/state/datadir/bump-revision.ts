/** Raises a store's revision beyond any that clients may have seen (UT-04). */
import { assert } from "#base";
import type { Backend } from "#backend";

/**
 * Writes an empty record at `revision` and schedules a compaction up to it, which runs when the
 * store opens. Reads and watches from earlier revisions then get a compaction error.
 */
export function bumpRevision(backend: Backend, revision: number): void {
  const key = Buffer.alloc(17, "_");
  key.writeBigUInt64BE(BigInt(revision), 0);
  key.writeBigUInt64BE(0n, 9);
  assert(backend.scan("key", key, undefined, 1).length === 0, "a revision must only rise");
  backend.put("key", key, Buffer.alloc(0));
  backend.put("meta", Buffer.from("scheduledCompactRev", "latin1"), key);
}
