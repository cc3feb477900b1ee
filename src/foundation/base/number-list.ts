const CHUNK_BITS = 12;
const CHUNK_LENGTH = 1 << CHUNK_BITS;
const CHUNK_MASK = CHUNK_LENGTH - 1;

/**
 * A growing list of numbers outside the V8 heap, for lists whose length a client decides. It grows
 * in chunks, so an append never copies the list.
 */
export class NumberList {
  length = 0;
  readonly #chunks: Float64Array[] = [];

  /** `position` must be below `length`. */
  at(position: number): number {
    return (this.#chunks[position >>> CHUNK_BITS] as Float64Array)[position & CHUNK_MASK] as number;
  }

  push(value: number): void {
    const chunk = this.length >>> CHUNK_BITS;
    if (chunk === this.#chunks.length) this.#chunks.push(new Float64Array(CHUNK_LENGTH));
    (this.#chunks[chunk] as Float64Array)[this.length & CHUNK_MASK] = value;
    this.length += 1;
  }

  pop(): number | undefined {
    if (this.length === 0) return undefined;
    this.length -= 1;
    // Keep one empty chunk, so that pushes and pops at a chunk boundary allocate nothing.
    if (this.#chunks.length > (this.length >>> CHUNK_BITS) + 2) this.#chunks.pop();
    return this.at(this.length);
  }

  clear(): void {
    this.length = 0;
    this.#chunks.length = 0;
  }
}
