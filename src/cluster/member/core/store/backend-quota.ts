/**
 * The space quota, checked before a request is proposed. It counts bytes in use, not the file size,
 * so pages freed by compaction are available without a defragmentation. The store's fixed pages do
 * not count, or a small quota could never be met again.
 */
import type { Backend } from "#backend";
import { QUOTA_BYTES_DEFAULT } from "#base";

/** While requests fit within the quota, the store's size is read at most this often. */
const REFRESH_MS = 100;

type Sized = Pick<Backend, "overlayBytes" | "sizeBytes">;

export class BackendQuota {
  readonly #backend: Sized;
  /** The quota in bytes, or 0 for no limit. */
  readonly limitBytes: number;
  readonly #keptKeyBytes: () => number;
  #usedBytes = 0;
  #readAtMs = Number.NEGATIVE_INFINITY;

  /**
   * A `quotaBytes` of 0 selects the default, and a negative value means no limit (QU-01).
   * `keptKeyBytes` returns the size of deleted keys that no compaction can remove yet
   * (KeptTombstones), which does not count toward the quota.
   */
  constructor(backend: Sized, quotaBytes: number, keptKeyBytes: () => number = () => 0) {
    this.#keptKeyBytes = keptKeyBytes;
    this.#backend = backend;
    this.limitBytes = quotaBytes === 0 ? QUOTA_BYTES_DEFAULT : Math.max(0, quotaBytes);
  }

  /** Whether a request that costs `costBytes` stays within `share` of the quota (QU-02). */
  admits(costBytes: number, nowMs: number, share = 1): boolean {
    if (this.limitBytes === 0 || costBytes === 0) return true;
    if (nowMs - this.#readAtMs < REFRESH_MS && this.#fits(costBytes, share)) return true;
    // Read the current size before refusing a request, because a refusal raises NOSPACE.
    const { inUse, fixed = 0 } = this.#backend.sizeBytes();
    // Deduct the deleted keys that cannot be compacted yet, but at most half of the quota. Their
    // length overstates the space that they take when compressed.
    this.#usedBytes = inUse - fixed - Math.min(this.#keptKeyBytes(), this.limitBytes / 2);
    this.#readAtMs = nowMs;
    return this.#fits(costBytes, share);
  }

  #fits(costBytes: number, share: number): boolean {
    return this.#usedBytes + this.#backend.overlayBytes + costBytes < share * this.limitBytes;
  }
}
