import type { ByteWriter } from "#base";
import type { RangeCursor } from "#mvcc";
import { type EncodedKeyValue, encodePairs, type RangeResponse } from "#wire";

/** A RangeCursor over records that are already in memory. */
export class ListCursor implements RangeCursor {
  readonly revision: number;
  readonly #kvs: readonly EncodedKeyValue[];
  readonly #count: number;
  #at = 0;
  #mark = 0;

  constructor({ revision, kvs, count }: RangeResponse) {
    this.revision = revision;
    this.#kvs = kvs;
    this.#count = count;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#kvs.length;
  }

  prepare(): undefined {}

  next(maxRecords: number, maxBytes: number): EncodedKeyValue[] {
    const lo = this.#at;
    const end = Math.min(lo + maxRecords, this.#kvs.length);
    for (let bytes = 0; this.#at < end && bytes < maxBytes; this.#at += 1) {
      bytes += (this.#kvs[this.#at] as EncodedKeyValue).length;
    }
    return this.#kvs.slice(lo, this.#at);
  }

  encode(writer: ByteWriter, maxRecords: number, maxBytes: number): number {
    const kvs = this.next(maxRecords, maxBytes);
    encodePairs(writer, kvs);
    return kvs.length;
  }

  sizes(maxRecords: number): number[] {
    return this.next(maxRecords, Number.POSITIVE_INFINITY).map((kv) => kv.length);
  }

  count(): number {
    return this.#count;
  }

  mark(): void {
    this.#mark = this.#at;
  }

  restart(): void {
    this.#at = this.#mark;
  }

  close(): void {
    this.#at = this.#kvs.length;
  }
}
