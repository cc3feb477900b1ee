/** The writer thread's side of the segment pool (segment-pool.ts). */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { registerShared } from "./lmdb-env.ts";
import type { SentSegment } from "./segment-pool.ts";

/** Dropped segments that are worth a garbage collection of this thread's small heap. */
const COLLECT_SEGMENTS = 8;

export class WriterSegments {
  readonly #byId = new Map<number, Buffer>();
  #dropped = 0;
  #collectGarbage: (() => void) | undefined;

  bytesOf({ id, bytes }: SentSegment): Buffer {
    if (bytes === undefined) return this.#byId.get(id) as Buffer;
    const known = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    if (id === 0) return known;
    registerShared(known);
    this.#byId.set(id, known);
    return known;
  }

  /**
   * Shared memory is freed only when both threads have collected it, and it does not prompt a
   * collection. The tombstones of a large delete would otherwise keep their memory for good.
   */
  forget(ids: readonly number[]): void {
    for (const id of ids) this.#byId.delete(id);
    this.#dropped += ids.length;
    if (this.#dropped < COLLECT_SEGMENTS) return;
    this.#dropped = 0;
    this.#collectGarbage ??= exposeCollector();
    this.#collectGarbage();
  }
}

function exposeCollector(): () => void {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as () => void;
}
