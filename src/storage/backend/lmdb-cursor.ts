/**
 * Iterates over an LMDB table and detects rows that a corrupt page hides. Row checksums cannot: a
 * flipped bit can show one row twice, mislead a seek, or yield an empty key, which lmdb-js takes
 * for the end of the table.
 */
import { DamagedTable } from "./errors.ts";
import type { BinaryDatabase, RawRow } from "./lmdb-env.ts";
import type { Table } from "./types.ts";

export interface CursorRange {
  /** Forward: the rows with key >= start. Reverse: key < start. Empty means the whole table. */
  readonly start: Buffer;
  readonly isReverse?: boolean;
  /** Options for lmdb-js, which may specify a read transaction. */
  readonly options?: object | undefined;
}

export class CheckedCursor {
  /** The key of the last row returned, as a latin1 string. */
  text: string | undefined;
  readonly #database: BinaryDatabase;
  readonly #table: Table;
  readonly #range: CursorRange;
  readonly #iterator: Iterator<RawRow>;

  constructor(database: BinaryDatabase, table: Table, range: CursorRange) {
    this.#database = database;
    this.#table = table;
    this.#range = range;
    const { start, isReverse = false, options } = range;
    const rows = database.getRange({
      ...options,
      ...UNBOUNDED,
      ...(start.length > 0 && { start, exclusiveStart: isReverse }),
      reverse: isReverse,
    });
    this.#iterator = (rows as unknown as Iterable<RawRow>)[Symbol.iterator]();
  }

  /** The next row, with its checksum not yet verified. Throws DamagedTable. */
  next(): RawRow | undefined {
    const step = this.#iterator.next();
    if (step.done === true) {
      this.#checkEnd();
      return undefined;
    }
    const text = step.value.key.latin1Slice();
    if (!this.#isInOrder(text)) {
      throw new DamagedTable(this.#table, `key ${step.value.key.toString("hex")} is out of order`);
    }
    this.text = text;
    return step.value;
  }

  close(): void {
    this.#iterator.return?.();
  }

  #isInOrder(text: string): boolean {
    if (this.text === undefined) return this.#isInRange(text);
    return this.#range.isReverse === true ? text < this.text : text > this.text;
  }

  #isInRange(text: string): boolean {
    const start = this.#range.start.latin1Slice();
    return this.#range.isReverse === true ? start === "" || text < start : text >= start;
  }

  #checkEnd(): void {
    if (this.#isAtEnd()) return;
    const key = this.text === undefined ? this.#range.start : Buffer.from(this.text, "latin1");
    throw new DamagedTable(this.#table, `cannot read the row next to key ${key.toString("hex")}`);
  }

  /** Whether a lookup from the far end of the table confirms that no row is left. */
  #isAtEnd(): boolean {
    const { isReverse = false, options } = this.#range;
    const far = outermostKey(this.#database, !isReverse, options)?.latin1Slice();
    if (this.text !== undefined) return far === this.text;
    if (far !== undefined) return !this.#isInRange(far);
    // A corrupt, empty key at the far end looks like an empty table, so check the near end too.
    return outermostKey(this.#database, isReverse, options) === undefined;
  }
}

/**
 * Range options for a whole table. Unless both are explicitly undefined, lmdb-js skips the lowest
 * keys.
 */
const UNBOUNDED: object = { start: undefined, end: undefined };

/** The table's highest or lowest key, or undefined if it is empty. */
export function outermostKey(
  database: BinaryDatabase,
  isHighest: boolean,
  options?: object,
): Buffer | undefined {
  const range = { ...options, ...UNBOUNDED, reverse: isHighest, limit: 1 };
  for (const key of database.getKeys(range)) return key;
  return undefined;
}
