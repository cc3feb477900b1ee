/**
 * etcd's checksum over a whole store (MA-05, UT-02): CRC-32C over each bucket's name and then each
 * of its rows, key and value, buckets and rows in byte order.
 */
import { crc32c } from "#base";
import type { BucketSource } from "./types.ts";

/** `meta` keys that can differ between consistent members. Only the Hash RPC skips them. */
const LOCAL_META = new Set(["consistent_index", "term", "storageVersion"]);
/**
 * Rows that the Hash RPC skips. They include the lineage, because members that were upgraded at
 * different times have recorded different parts of it.
 */
const LOCAL_ROWS = new Map([
  ["meta", LOCAL_META],
  ["cluster", new Set(["lineage", "lineage-head"])],
]);

export class DbHash {
  readonly #leavesLocalOut: boolean;
  #crc = 0;
  #leftOut: ReadonlySet<string> | undefined;
  rowCount = 0;

  constructor(options: { leavesLocalOut: boolean }) {
    this.#leavesLocalOut = options.leavesLocalOut;
  }

  bucket(name: string): void {
    this.#crc = crc32c(this.#crc, Buffer.from(name, "utf8"));
    this.#leftOut = this.#leavesLocalOut ? LOCAL_ROWS.get(name) : undefined;
  }

  row(key: Buffer, value: Buffer): void {
    this.rowCount += 1;
    if (this.#leftOut?.has(key.latin1Slice()) === true) return;
    this.#crc = crc32c(crc32c(this.#crc, key), value);
  }

  /** The checksum so far, as an unsigned 32-bit number. */
  get value(): number {
    return this.#crc;
  }
}

/** Computes the result of the Maintenance.Hash RPC. `buckets` must be sorted by name. */
export async function hashBuckets(buckets: readonly BucketSource[]): Promise<number> {
  const hash = new DbHash({ leavesLocalOut: true });
  for (const bucket of buckets) {
    hash.bucket(bucket.name);
    const cursor = bucket.open();
    try {
      for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
        for (const { key, value } of rows) hash.row(key, value);
      }
    } finally {
      cursor.close?.();
    }
  }
  return hash.value;
}
