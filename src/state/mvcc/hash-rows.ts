/**
 * HashKV over rows outside an open store, such as those of a snapshot file (UT-05). Gives the same
 * hash as hash-kv.ts, and builds a temporary index if the rows were ever compacted.
 */
import type { Row } from "#backend";
import { indexRecord } from "./restore.ts";
import { RecordHash } from "./hash-kv.ts";
import { KeyIndex } from "./key-index.ts";
import { mainOf } from "./revision.ts";
import type { HashOutcome } from "./types.ts";

export interface RowsToHash {
  /** Reads table `key` from its start, in batches. A batch is valid only until the next is read. */
  readonly open: () => AsyncIterable<readonly Row[]>;
  /** The revision to hash at; 0 = the newest. */
  readonly revision: number;
  /** The higher of the scheduled and finished revisions in table `meta`; -1 = never compacted. */
  readonly compactRevision: number;
}

/**
 * Computes the HashKV of the rows, reading them once, or twice if they were compacted. Propagates
 * errors of the row source, and throws MalformedError for a record that is not a KeyValue.
 */
export async function hashRows(given: RowsToHash): Promise<HashOutcome | "compacted" | "future"> {
  const { open, compactRevision } = given;
  if (given.revision > 0 && given.revision < compactRevision) return "compacted";
  const index = new KeyIndex();
  let newest = Math.max(1, compactRevision);
  if (compactRevision > 0) {
    for await (const rows of open()) {
      for (const { key, value } of rows) newest = Math.max(newest, indexRecord(index, key, value));
    }
    if (given.revision > newest) return "future";
  }
  const revision = given.revision > 0 ? given.revision : newest;
  const limit = given.revision > 0 ? given.revision : Number.MAX_SAFE_INTEGER;
  const hasLiveKeys = index.count("", undefined, revision) > 0;
  const hash = new RecordHash({ index, revision, compactRevision }, hasLiveKeys);
  for await (const rows of open()) {
    for (const { key, value } of rows) {
      const main = mainOf(key);
      newest = Math.max(newest, main);
      if (main <= limit) hash.record(key, value);
    }
  }
  if (given.revision > newest) return "future";
  const hashRevision = given.revision > 0 ? given.revision : newest;
  return { hash: hash.value, compactRevision, hashRevision };
}
