/**
 * Values by number, for what comes and goes all the time: the streams of a connection, the requests
 * under way.
 *
 * A Map is not good at that. V8 gives it a new table whenever as many entries were deleted as it
 * had room for, and each old table points to the next. Once one of them is old garbage, all that
 * follow it are kept, with every value they ever held, until the next full collection: two thirds
 * of what a member under load promoted to the old heap (docs/design/runtime.md). Here deleted
 * values leave no trace.
 *
 * Open addressing with linear probing; a deletion moves those behind it up (Knuth, 6.4, R).
 */

/** Powers of two, of which half are used at most. */
const ROOM_MIN = 16;
/** 2^32 divided by the golden ratio: ids that count up end far from each other. */
const SPREAD = 0x9e3779b1;

export class IdTable<V> {
  /** 0 = free. */
  #ids = new Float64Array(ROOM_MIN);
  #values: (V | undefined)[] = roomFor<V>(ROOM_MIN);
  #shift = Math.clz32(ROOM_MIN) + 1;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): V | undefined {
    return this.#values[this.#find(id)];
  }

  /** `id`: a whole number above 0. */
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
      // Stays, unless the hole is on its way from home.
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

  /** Those that `isWanted`, by ascending id. The table may change while they are looked at. */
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

  /** Where `id` stands, or would. */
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
    this.#values = roomFor<V>(ids.length * 2);
    this.#shift -= 1;
    for (let slot = 0; slot < ids.length; slot += 1) {
      if (ids[slot] === 0) continue;
      const place = this.#find(ids[slot] as number);
      this.#ids[place] = ids[slot] as number;
      this.#values[place] = values[slot];
    }
  }
}

function roomFor<V>(count: number): (V | undefined)[] {
  return Array.from<V | undefined>({ length: count }).fill(undefined);
}
