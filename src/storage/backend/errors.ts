import { getSystemErrorName } from "node:util";
import type { Table } from "./types.ts";

/** A record failed its checksum. */
export class CorruptRecord extends Error {
  readonly table: Table;
  readonly key: Buffer;
  readonly found: number;
  readonly wanted: number;

  /** `file` is the store file that holds the record, if known. */
  constructor(table: Table, key: Buffer, found: number, wanted: number, file?: string) {
    const place = file === undefined ? "" : `${file}, `;
    super(
      `corrupt record in ${place}table "${table}", key ${key.toString("hex")}: ` +
        `checksum found ${hex(found)}, wanted ${hex(wanted)}`,
    );
    this.name = "CorruptRecord";
    this.table = table;
    this.key = key;
    this.found = found;
    this.wanted = wanted;
  }

  /** Returns a copy of this error that names the file. */
  inFile(file: string): CorruptRecord {
    return new CorruptRecord(this.table, this.key, this.found, this.wanted, file);
  }
}

/** A table is corrupt in a way that row checksums do not show, such as missing rows. */
export class DamagedTable extends Error {
  readonly table: Table;

  constructor(table: Table, detail: string, cause?: unknown) {
    super(`damaged table "${table}": ${detail}`, cause === undefined ? undefined : { cause });
    this.name = "DamagedTable";
    this.table = table;
  }
}

/** A disk write or sync failed. `code` is Node's or LMDB's, such as ENOSPC. */
export class BackendFailed extends Error {
  readonly code: string;

  constructor(message: string, code: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "BackendFailed";
    this.code = code;
  }
}

/** The file is not a store, or is corrupt. `code` is LMDB's error code. */
export class DamagedFile extends BackendFailed {
  constructor(message: string, code: string, cause?: unknown) {
    super(message, code, cause);
    this.name = "DamagedFile";
  }
}

/** The file does not start with valid LMDB meta pages. */
export class DamagedHeader extends DamagedFile {
  constructor(message: string) {
    super(message, "DAMAGED");
  }
}

/** The page structure is not one that LMDB writes. */
export class DamagedPages extends Error {
  override readonly name = "DamagedPages";
}

/** LMDB error codes that indicate a bad file, as opposed to lack of space or readers, or misuse. */
const DAMAGE_CODES: ReadonlySet<string> = new Set([
  "DAMAGED",
  "LMDB -30798",
  "LMDB -30797",
  "LMDB -30796",
  "LMDB -30795",
  "LMDB -30794",
  "LMDB -30793",
  "LMDB -30784",
  "LMDB -30782",
  "LMDB -30781",
  "LMDB -30780",
]);

/** Converts an error code to a string: a name such as ENOSPC, or LMDB's own negative number. */
export function errorCodeName(code: unknown): string {
  if (typeof code === "string") return code;
  if (typeof code !== "number") return "UNKNOWN";
  return code > 0 ? getSystemErrorName(-code) : `LMDB ${code}`;
}

/** Creates a DamagedFile if `code` indicates corruption, and otherwise a BackendFailed. */
export function backendError(message: string, code: string): BackendFailed {
  const isDamage = DAMAGE_CODES.has(code);
  return isDamage ? new DamagedFile(message, code) : new BackendFailed(message, code);
}

/**
 * Rebuilds a corruption error that lost its class when it was passed between threads. Returns
 * undefined for any other error.
 */
export function corruptionOf(error: unknown, file: string): Error | undefined {
  const { name, message, table, key, found, wanted } = error as CorruptRecord;
  if (name === "DamagedPages") return new DamagedTable("key", message);
  if (name === "DamagedTable") return new DamagedTable(table, message.replace(/^.*?: /, ""));
  if (name !== "CorruptRecord") return undefined;
  return new CorruptRecord(table, Buffer.from(key), found, wanted, file);
}

/** True if the file's content is corrupt; false for I/O errors, lack of space and bugs. */
export function isStoreDamage(error: unknown): error is Error {
  return (
    error instanceof CorruptRecord || error instanceof DamagedFile || error instanceof DamagedTable
  );
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}

/**
 * Runs a read that only saves time, and returns undefined after a disk error or corruption. The
 * caller then reads through LMDB, which reports them.
 */
export function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    const isDamage = isStoreDamage(error) || error instanceof DamagedPages;
    if (isDamage || (error as { syscall?: string }).syscall === "read") return undefined;
    throw error;
  }
}
