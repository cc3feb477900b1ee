/**
 * Types for reading a store's buckets row by row, for example to hash them (db-hash.ts).
 *
 * A BucketSource must return the same rows each time it is opened. So it reads from one consistent
 * view of the store (a read transaction), which the caller keeps open until it has finished.
 */
export interface BucketRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Rows of one bucket, ascending by key without repeats, in slices of any bounded size. */
export interface RowCursor {
  /**
   * Returns the next slice of rows, or undefined after the last. The caller must be done with a
   * slice before it calls `next` again.
   */
  next(): readonly BucketRow[] | undefined | Promise<readonly BucketRow[] | undefined>;
  close?(): void;
}

export interface BucketSource {
  readonly name: string;
  open(): RowCursor;
}

/** A SHA-256 supplied by the caller, such as node:crypto's createHash. */
export interface StreamHash {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array;
}
