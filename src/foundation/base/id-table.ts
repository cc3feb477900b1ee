/**
 * A map from numeric ID to value for high-churn entries, such as streams and pending requests.
 *
 * A Map retains garbage here. V8 reallocates its table after as many deletions as its capacity, and
 * each old table points to the next. Once one is in the old generation, all later tables and their
 * values survive until the next major GC. Under load that was two thirds of all promoted memory
 * (docs/internals/runtime.md). This table keeps no reference to a deleted value. To find similar
 * cases, use the sampling heap profiler with `includeObjectsCollectedByMajorGC` alone.
 *
 * Open addressing with linear probing and backward-shift deletion (Knuth, 6.4, algorithm R).
 */

/** The capacity is a power of two, and at most half of it is used. */
const CAPACITY_MIN = 16;
/** 2^32 divided by the golden ratio, which spreads consecutive IDs (Fibonacci hashing). */
const SPREAD = 0x9e3779b1;

export class IdTable<V> {
  /** The ID in each slot; 0 marks a free slot. */
  #ids = new Float64Array(CAPACITY_MIN);
  #values: (V | undefined)[] = emptySlots<V>(CAPACITY_MIN);
  #shift = Math.clz32(CAPACITY_MIN) + 1;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): V | undefined {
    return this.#values[this.#find(id)];
  }

  /** Adds or replaces an entry. `id` must be a positive integer. */
  set(id: number, value: V): void {
    let slot = this.#find(id);
    if (this.#ids[slot] === 0) {
      if (this.#size * 2 >= this.#ids.length) {
        this.#grow();
        slot = this.#find(id);
      }
      this.#ids[slot] = id;
      this.#size += 1;
    }
    this.#values[slot] = value;
  }

  delete(id: number): boolean {
    const ids = this.#ids;
    const values = this.#values;
    const mask = ids.length - 1;
    let hole = this.#find(id);
    if (ids[hole] === 0) return false;
    for (let slot = (hole + 1) & mask; ids[slot] !== 0; slot = (slot + 1) & mask) {
      const fromHome = (slot - this.#home(ids[slot] as number)) & mask;
      // An entry moves only if the hole lies between its home slot and its current slot.
      if (fromHome < ((slot - hole) & mask)) continue;
      ids[hole] = ids[slot] as number;
      values[hole] = values[slot];
      hole = slot;
    }
    ids[hole] = 0;
    values[hole] = undefined;
    this.#size -= 1;
    return true;
  }

  clear(): void {
    this.#ids.fill(0);
    this.#values.fill(undefined);
    this.#size = 0;
  }

  /** Matching values by ascending ID. The result is a copy, so the table may change afterwards. */
  select(isWanted: (value: V) => boolean = () => true): V[] {
    const found: number[] = [];
    for (let slot = 0; slot < this.#ids.length; slot += 1) {
      if (this.#ids[slot] !== 0 && isWanted(this.#values[slot] as V)) found.push(slot);
    }
    found.sort((a, b) => (this.#ids[a] as number) - (this.#ids[b] as number));
    return found.map((slot) => this.#values[slot] as V);
  }

  #home(id: number): number {
    return Math.imul(id, SPREAD) >>> this.#shift;
  }

  /** The slot that holds `id`, or the free slot where it belongs. */
  #find(id: number): number {
    const ids = this.#ids;
    const mask = ids.length - 1;
    let slot = this.#home(id);
    while (ids[slot] !== id && ids[slot] !== 0) slot = (slot + 1) & mask;
    return slot;
  }

  #grow(): void {
    const ids = this.#ids;
    const values = this.#values;
    this.#ids = new Float64Array(ids.length * 2);
    this.#values = emptySlots<V>(ids.length * 2);
    this.#shift -= 1;
    for (let slot = 0; slot < ids.length; slot += 1) {
      if (ids[slot] === 0) continue;
      const place = this.#find(ids[slot] as number);
      this.#ids[place] = ids[slot] as number;
      this.#values[place] = values[slot];
    }
  }
}

function emptySlots<V>(count: number): (V | undefined)[] {
  return Array.from<V | undefined>({ length: count }).fill(undefined);
}
