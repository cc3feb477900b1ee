/**
 * Iterates over an LMDB table and detects rows that a corrupt page hides. Row checksums cannot: a
 * flipped bit can show one row twice, mislead a seek, or yield an empty key, which lmdb-js takes
 * for the end of the table.
 */
import { compareBytes } from "#base";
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
  /** The key of the last row returned. */
  #key: Buffer | undefined;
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
    const { key } = step.value;
    if (!this.#isInOrder(key)) {
      throw new DamagedTable(this.#table, `key ${key.toString("hex")} is out of order`);
    }
    this.#key = key;
    return step.value;
  }

  close(): void {
    this.#iterator.return?.();
  }

  #isInOrder(key: Buffer): boolean {
    if (this.#key === undefined) return this.#isInRange(key);
    const order = compareBytes(key, this.#key);
    return this.#range.isReverse === true ? order < 0 : order > 0;
  }

  #isInRange(key: Buffer): boolean {
    const { start, isReverse } = this.#range;
    const order = compareBytes(key, start);
    return isReverse === true ? start.length === 0 || order < 0 : order >= 0;
  }

  #checkEnd(): void {
    if (this.#isAtEnd()) return;
    const key = this.#key ?? this.#range.start;
    throw new DamagedTable(this.#table, `cannot read the row next to key ${key.toString("hex")}`);
  }

  /** Whether a lookup from the far end of the table confirms that no row is left. */
  #isAtEnd(): boolean {
    const { isReverse = false, options } = this.#range;
    const far = outermostKey(this.#database, !isReverse, options);
    if (this.#key !== undefined) return far?.equals(this.#key) === true;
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
