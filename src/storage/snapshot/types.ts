/**
 * The inputs from which a snapshot is built.
 *
 * A source must return the same rows each time it is opened. It reads one consistent view of the
 * store (a read transaction), which the caller holds from before planning until the last byte.
 */
export interface BucketRow {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Rows of one bucket, ascending by key without repeats, in slices of any bounded size. */
export interface RowCursor {
  /** The next slice; undefined after the last. The slice is read before `next` is called again. */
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
