/**
 * HashKV, bit-equal to etcd's (MA-06): CRC-32C over the word `key`, then over each record of table
 * `key` up to the revision. Records at or below the compact revision are hashed only if a
 * compaction at the hash revision would keep them, so members agree whether or not they have
 * removed the compacted records yet.
 */
import { type Backend, type PackedRows, type ReadView, scanRecords } from "#backend";
import { crc32c } from "#base";
import { keyValueKey } from "#wire";
import type { KeyIndex } from "./key-index.ts";
import { lowestKey, mainOf, subOf } from "./revision.ts";

const SLICE_BYTES = 1024 * 1024;

export interface HashJob {
  readonly view: ReadView;
  readonly backend: Pick<Backend, "prefetchScan">;
  readonly index: KeyIndex;
  readonly revision: number;
  /** Whether any key is live at `revision`. */
  readonly hasLiveKeys: boolean;
  /** The compact revision when the hash was requested. */
  readonly compactRevision: number;
  readonly yieldToLoop: () => Promise<void>;
}

/** Computes the HashKV of the records. The caller must pause compaction until this settles. */
export async function hashRecords(job: HashJob): Promise<number> {
  const { view, index, revision, compactRevision } = job;
  const hash = new RecordHash({ index, revision, compactRevision }, job.hasLiveKeys);
  const hi = lowestKey(revision + 1);
  const scan = { pause: job.yieldToLoop, prefetcher: job.backend, hi, sliceBytes: SLICE_BYTES };
  for await (const rows of scanRecords(view, scan)) hash.records(rows);
  return hash.value;
}

/** Accumulates the hash over records in ascending order. */
export class RecordHash {
  readonly #scope: Pick<HashJob, "index" | "revision" | "compactRevision">;
  /** A record at or below the compact revision is hashed only if it is live at this revision. */
  readonly #keptAt: number;
  value = crc32c(0, Buffer.from("key", "latin1"));

  constructor(
    scope: Pick<HashJob, "index" | "revision" | "compactRevision">,
    hasLiveKeys: boolean,
  ) {
    this.#scope = scope;
    // If no key is live, etcd's set of revisions to keep is empty, and etcd then skips no record.
    this.#keptAt = hasLiveKeys ? scope.revision : scope.compactRevision;
  }

  record(key: Buffer, value: Buffer): void {
    const { index, compactRevision } = this.#scope;
    // As in etcd, a compacted tombstone is not hashed, even one at the compact revision.
    if (mainOf(key) <= compactRevision && !isKept(index, key, value, this.#keptAt)) return;
    this.value = crc32c(crc32c(this.value, key), value);
  }

  /** Like calling `record` for each row, but hashes each run of included rows in one CRC call. */
  records({ bytes, ends }: PackedRows): void {
    const { index, compactRevision } = this.#scope;
    let runStart = 0;
    for (let at = 0, start = 0; at < ends.length; at += 2) {
      const key = bytes.subarray(start, ends[at]);
      if (mainOf(key) > compactRevision) break;
      const end = ends[at + 1] as number;
      if (!isKept(index, key, bytes.subarray(ends[at], end), this.#keptAt)) {
        this.value = crc32c(this.value, bytes, runStart, start);
        runStart = end;
      }
      start = end;
    }
    this.value = crc32c(this.value, bytes, runStart, ends.at(-1));
  }
}

/** Whether a record is its key's newest at `revision`, and not a tombstone. */
function isKept(index: KeyIndex, key: Buffer, value: Buffer, revision: number): boolean {
  if (!index.locate(keyValueKey(value), revision)) return false;
  return index.main === mainOf(key) && index.sub === subOf(key);
}
