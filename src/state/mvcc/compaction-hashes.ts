/**
 * Hashes the history during each compaction, as etcd does. HashKV for the compaction's revision is
 * later answered with this hash and the previous compact revision. As many hashes are kept as in
 * etcd.
 *
 * Hashing is abandoned if the history is large, so that a compaction does not cost a read of the
 * whole store. HashKV for that revision is then computed on request, as etcd does after a restart.
 */
import { type Backend, isStoreDamage, keyAfter } from "#backend";
import type { Wait } from "#base";
import { RecordHash } from "./hash-kv.ts";
import type { KeyIndex } from "./key-index.ts";
import { lowestKey } from "./revision.ts";
import type { HashOutcome } from "./types.ts";

const KEPT_MAX = 10;
const STEP_BYTES = 1024 * 1024;
/** The most history to hash. It counts uncompressed bytes, so that all members decide alike. */
const HISTORY_BYTES_MAX = 256 * 1024 * 1024;

interface Job {
  readonly hash: RecordHash;
  readonly revision: number;
  readonly compactRevision: number;
  next: Buffer;
  bytes: number;
}

export class CompactionHashes {
  readonly #backend: Pick<Backend, "prefetchScan" | "scan">;
  readonly #index: KeyIndex;
  #kept: HashOutcome[] = [];
  #job: Job | undefined;

  constructor(backend: Pick<Backend, "prefetchScan" | "scan">, index: KeyIndex) {
    this.#backend = backend;
    this.#index = index;
  }

  at(revision: number): HashOutcome | undefined {
    return this.#kept.find(({ hashRevision }) => hashRevision === revision);
  }

  /**
   * Starts hashing the history up to `revision`. No record after `compactRevision` may be removed
   * until `step` returns false.
   */
  begin(revision: number, compactRevision: number): void {
    const hash = new RecordHash({ index: this.#index, revision, compactRevision }, true);
    this.#job = { hash, revision, compactRevision, next: lowestKey(0), bytes: 0 };
  }

  prefetchStep(rowsMax: number): Wait {
    return this.#job && this.#backend.prefetchScan(this.#job.next, rowsMax + 1, STEP_BYTES);
  }

  /** Hashes up to `rowsMax` records. Returns whether any remain. */
  step(rowsMax: number): boolean {
    const job = this.#job;
    if (job === undefined) return false;
    const hi = lowestKey(job.revision + 1);
    try {
      const rows = this.#backend.scan("key", job.next, hi, rowsMax, STEP_BYTES);
      for (const { key, value } of rows) {
        job.hash.record(key, value);
        job.bytes += value.length;
      }
      if (job.bytes > HISTORY_BYTES_MAX) {
        this.#job = undefined;
        return false;
      }
      const last = rows.at(-1);
      if (last !== undefined) job.next = keyAfter(last.key);
      if (this.#backend.scan("key", job.next, hi, 1).length > 0) return true;
      const { hash, compactRevision, revision: hashRevision } = job;
      const outcome = { hash: hash.value, compactRevision, hashRevision };
      this.#kept = [...this.#kept, outcome].slice(-KEPT_MAX);
    } catch (error) {
      // Abandon the hash if a record is corrupt. Either this compaction removes the record, or the
      // background check reports it.
      if (!isStoreDamage(error)) throw error;
    }
    this.#job = undefined;
    return false;
  }
}
