/**
 * A pool of buffers for write batches. Without reuse, the buffers would pile up, because they live
 * so long that only a major GC frees them.
 */
export const SEGMENT_BYTES = 1024 * 1024;
/** The most free segments to keep, which is enough for an ordinary batch. */
const FREE_MAX = 10;

export interface Segment {
  /** Larger than SEGMENT_BYTES if it holds one large operation. */
  readonly bytes: Buffer;
  used: number;
}

export class SegmentPool {
  readonly #free: Buffer[] = [];

  take(size: number): Segment {
    if (size > SEGMENT_BYTES) return { bytes: Buffer.allocUnsafeSlow(size), used: 0 };
    return { bytes: this.#free.pop() ?? Buffer.allocUnsafeSlow(SEGMENT_BYTES), used: 0 };
  }

  give({ bytes }: Segment): void {
    if (bytes.length === SEGMENT_BYTES && this.#free.length < FREE_MAX) this.#free.push(bytes);
  }
}
