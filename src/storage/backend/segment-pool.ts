/**
 * A pool of reusable shared-memory segments for batches.
 *
 * Each segment is sent to the writer thread once and referred to by ID afterwards. Every send would
 * create an object that pins the memory until that thread's next major GC, which an idle thread
 * never runs.
 */
const SEGMENT_BITS = 20;
export const SEGMENT_BYTES = 1 << SEGMENT_BITS;
/** Free segments kept for reuse. Both threads drop any beyond this count. */
const FREE_MAX = 32;

export interface Segment {
  /** The segment's ID in the pool; 0 for an unshared buffer that holds one large operation. */
  readonly id: number;
  readonly bytes: Buffer;
  used: number;
}

/** A segment on its way to the writing thread. */
export interface SentSegment {
  readonly id: number;
  readonly used: number;
  /** Missing if the writer thread already has this segment. */
  readonly bytes: Uint8Array | undefined;
}

export class SegmentPool {
  readonly #free: Segment[] = [];
  readonly #sent = new Set<number>();
  #forgotten: number[] = [];
  #lastId = 0;
  readonly #freeMax: number;

  /** `budgetBytes` lowers the size of the free segments that are kept. */
  constructor(budgetBytes = Number.POSITIVE_INFINITY) {
    this.#freeMax = Math.min(FREE_MAX, budgetBytes / SEGMENT_BYTES);
  }

  take(size: number): Segment {
    if (size > SEGMENT_BYTES) return { id: 0, bytes: Buffer.allocUnsafeSlow(size), used: 0 };
    const free = this.#free.pop();
    if (free !== undefined) return free;
    this.#lastId += 1;
    const bytes = Buffer.from(new SharedArrayBuffer(SEGMENT_BYTES));
    return { id: this.#lastId, bytes, used: 0 };
  }

  give(segment: Segment): void {
    if (segment.id === 0) return;
    segment.used = 0;
    if (this.#free.length < this.#freeMax) this.#free.push(segment);
    else if (this.#sent.delete(segment.id)) this.#forgotten.push(segment.id);
  }

  /** Prepares a segment for the writer thread. Copies an unshared one into the `transfer` list. */
  send(segment: Segment, transfer: ArrayBuffer[]): SentSegment {
    const { id, bytes, used } = segment;
    if (id === 0) {
      const copy = new Uint8Array(bytes.subarray(0, used));
      transfer.push(copy.buffer);
      return { id, used, bytes: copy };
    }
    if (this.#sent.has(id)) return { id, used, bytes: undefined };
    this.#sent.add(id);
    return { id, used, bytes };
  }

  /** Returns the IDs of segments that the writer thread can drop, each only once. */
  takeForgotten(): number[] {
    const forgotten = this.#forgotten;
    this.#forgotten = [];
    return forgotten;
  }
}
