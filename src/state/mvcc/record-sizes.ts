/**
 * The size of the records themselves, without the rest of their pages. It is the least that etcd
 * needs for the same records, whatever their sizes, and so is what the quota counts.
 *
 * The sum is saved in table `local`, with the revision and the number of records. A release or tool
 * that does not keep it up to date changes one of the two, and the records are then counted again.
 */
import { type Backend, isStoreDamage } from "#backend";

export const RECORD_SIZES_KEY = Buffer.from("record-sizes");
/** What bbolt takes for a row in addition to its key and value. */
const ROW_HEADER_BYTES = 16;

export class RecordSizes {
  /** Infinity while it is unknown. */
  total = 0;
  #records = 0;
  #saved = "";

  add(keyBytes: number, valueBytes: number): void {
    this.total += ROW_HEADER_BYTES + keyBytes + valueBytes;
    this.#records += 1;
  }

  /** Call before the record is deleted. It may be gone already, if a compaction was interrupted. */
  subtract(backend: Pick<Backend, "sizeOf">, key: Buffer): void {
    try {
      const valueBytes = backend.sizeOf("key", key);
      if (valueBytes === undefined) return;
      this.total -= ROW_HEADER_BYTES + key.length + valueBytes;
      this.#records -= 1;
    } catch (error) {
      // A compaction may still delete a corrupt record. The next start counts again.
      if (!isStoreDamage(error)) throw error;
      this.total = Infinity;
    }
  }

  /** Takes the saved sum. Returns false, and leaves it unknown, if that is not for this store. */
  load(backend: Pick<Backend, "get" | "storedRows">, revision: number): boolean {
    this.#saved = backend.get("local", RECORD_SIZES_KEY)?.toString() ?? "";
    this.#records = backend.storedRows("key");
    const [savedRevision, records, total = Infinity] = this.#saved.split(" ").map(Number);
    this.total = savedRevision === revision && records === this.#records ? total : Infinity;
    return this.total < Infinity;
  }

  /** Call before each commit, while no transaction is open. */
  save(backend: Pick<Backend, "put">, revision: number): void {
    const text = `${revision} ${this.#records} ${this.total}`;
    if (text !== this.#saved) backend.put("local", RECORD_SIZES_KEY, Buffer.from(text));
    this.#saved = text;
  }
}
