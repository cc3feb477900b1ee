/**
 * Presents a stream as a read-only file, keeping one chunk in memory. Read at ascending offsets,
 * because seeking backward restarts the stream.
 */
import type { ReadableFile } from "#io";

export class StreamedFile implements ReadableFile {
  readonly path: string;
  readonly #open: () => AsyncGenerator<Uint8Array>;
  #sizeBytes: number | undefined;
  #stream: AsyncGenerator<Uint8Array> | undefined;
  #chunk: Uint8Array = new Uint8Array(0);
  /** The offset of `#chunk` in the file. */
  #start = 0;

  /** `open` restarts the stream. It is also called to measure the size, and to seek backward. */
  constructor(path: string, open: () => AsyncGenerator<Uint8Array>) {
    this.path = path;
    this.#open = open;
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    if (offset < this.#start) await this.close();
    this.#stream ??= this.#open();
    for (let count = 0; ;) {
      const part = this.#chunk.subarray(
        offset + count - this.#start,
        offset + into.length - this.#start,
      );
      into.set(part, count);
      count += part.length;
      if (count === into.length) return count;
      const next = await this.#stream.next();
      if (next.done === true) return count;
      this.#start += this.#chunk.length;
      this.#chunk = next.value;
    }
  }

  async size(): Promise<number> {
    if (this.#sizeBytes !== undefined) return this.#sizeBytes;
    let bytes = 0;
    for await (const chunk of this.#open()) bytes += chunk.length;
    return (this.#sizeBytes = bytes);
  }

  async close(): Promise<void> {
    await this.#stream?.return(undefined);
    this.#stream = undefined;
    this.#chunk = new Uint8Array(0);
    this.#start = 0;
  }
}
