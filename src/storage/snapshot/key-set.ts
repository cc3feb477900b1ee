/** A set of keys of any size. V8's own Set throws at about 16 million. */
export class KeySet {
  readonly #partKeysMax: number;
  readonly #full: Set<string>[] = [];
  #newest = new Set<string>();

  constructor(partKeysMax = 2 ** 23) {
    this.#partKeysMax = partKeysMax;
  }

  get size(): number {
    return this.#full.reduce((sum, part) => sum + part.size, this.#newest.size);
  }

  add(key: string): void {
    for (const part of this.#full) if (part.has(key)) return;
    if (this.#newest.add(key).size < this.#partKeysMax) return;
    this.#full.push(this.#newest);
    this.#newest = new Set();
  }

  delete(key: string): void {
    for (const part of this.#full) if (part.delete(key)) return;
    this.#newest.delete(key);
  }
}
