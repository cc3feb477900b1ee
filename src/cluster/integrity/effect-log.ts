/**
 * The most recent rows written or deleted by applied entries, with their checksums, for divergence
 * reports. Every write passes through here, so it is a plain ring buffer that computes nothing.
 */
import type { Table } from "#backend";
import { copyShort } from "#base";

export interface Effect {
  readonly index: number;
  readonly table: Table;
  readonly key: Buffer;
  /** Checksum of the row's table, key and value, which is the input to the state digest. */
  readonly checksum: number;
}

/** How many written or deleted rows the ring buffer holds. Must be a power of two. */
export const EFFECTS_MAX = 2_048;
/** Keys are truncated to this length. Revision keys (table `key`) have 17 or 18 bytes. */
const KEY_BYTES_MAX = 31;
const KEY_SLOT_BYTES = KEY_BYTES_MAX + 1;
const SLOT_MASK = EFFECTS_MAX - 1;

export class EffectLog {
  readonly #indexes = new Float64Array(EFFECTS_MAX);
  readonly #checksums = new Int32Array(EFFECTS_MAX);
  readonly #tables: Table[] = [];
  /** Length-prefixed copies of the keys. Retaining the Buffers would add GC work. */
  readonly #keys = Buffer.alloc(EFFECTS_MAX * KEY_SLOT_BYTES);
  #count = 0;

  add(index: number, table: Table, key: Buffer, checksum: number): void {
    const slot = this.#count & SLOT_MASK;
    this.#count += 1;
    this.#indexes[slot] = index;
    this.#checksums[slot] = checksum;
    this.#tables[slot] = table;
    const keys = this.#keys;
    const at = slot * KEY_SLOT_BYTES;
    const bytes = Math.min(key.length, KEY_BYTES_MAX);
    keys[at] = bytes;
    copyShort(key, keys, at + 1, bytes);
  }

  /** The rows changed by log entries in (after, upTo] that the buffer still holds, oldest first. */
  of(after: number, upTo: number): Effect[] {
    const found: Effect[] = [];
    for (let at = Math.max(0, this.#count - EFFECTS_MAX); at < this.#count; at += 1) {
      const slot = at & SLOT_MASK;
      const index = this.#indexes[slot] as number;
      if (index <= after || index > upTo) continue;
      const keyAt = slot * KEY_SLOT_BYTES + 1;
      found.push({
        index,
        table: this.#tables[slot] as Table,
        key: Buffer.from(this.#keys.subarray(keyAt, keyAt + (this.#keys[keyAt - 1] as number))),
        checksum: this.#checksums[slot] as number,
      });
    }
    return found;
  }
}
