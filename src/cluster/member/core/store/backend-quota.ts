/**
 * The space quota, checked before a request is proposed. It counts the records, which take less
 * than etcd's file does, or the pages in use if compression makes those less still.
 * What a compaction frees is thus available without a defragmentation. The store's fixed pages do
 * not count, or a small quota could never be met again.
 */
import type { Backend } from "#backend";
import { QUOTA_BYTES_DEFAULT } from "#base";

type Sized = Pick<Backend, "overlayBytes" | "sizeBytes">;

interface Records {
  readonly recordSizes: { readonly total: number };
  readonly keptTombstones: { readonly keyBytes: number };
}

export class BackendQuota {
  readonly #backend: Sized;
  readonly #records: Records;
  /** The quota in bytes, or 0 for no limit. */
  readonly limitBytes: number;

  /** A `quotaBytes` of 0 selects the default, and a negative value means no limit (QU-01). */
  constructor(backend: Sized, records: Records, quotaBytes: number) {
    this.#backend = backend;
    this.#records = records;
    this.limitBytes = quotaBytes === 0 ? QUOTA_BYTES_DEFAULT : Math.max(0, quotaBytes);
  }

  /** What counts toward the quota, including writes that are not yet committed to the store. */
  get usedBytes(): number {
    const { recordSizes, keptTombstones } = this.#records;
    const { inUse, fixed = 0, others = 0 } = this.#backend.sizeBytes();
    const bytes = Math.min(recordSizes.total + others, inUse - fixed + this.#backend.overlayBytes);
    // Deduct the deleted keys that cannot be compacted yet, but at most half of the quota. Their
    // length overstates the space that they take when compressed.
    return Math.max(0, bytes - Math.min(keptTombstones.keyBytes, Math.floor(this.limitBytes / 2)));
  }

  /** Whether a request that costs `costBytes` stays within `share` of the quota (QU-02). */
  admits(costBytes: number, share = 1): boolean {
    if (this.limitBytes === 0 || costBytes === 0) return true;
    return this.usedBytes + costBytes < share * this.limitBytes;
  }
}
