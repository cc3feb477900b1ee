/** Reads and builds the records of table `key`. */
import type { Backend } from "#backend";
import type { Key } from "#base";
import { decodeKeyValue, type EncodedKeyValue, keyValueKey, marshalKeyValue } from "#wire";
import type { KeyIndex } from "./key-index.ts";
import { isTombstoneKey, revisionKey } from "./revision.ts";
import type { Change, RecordRef } from "./types.ts";

const EMPTY = Buffer.alloc(0);

/** The index refers to a record that is missing from the store. Checksums cannot detect this. */
export class LostRecord extends Error {
  readonly main: number;
  readonly sub: number;

  constructor(main: number, sub: number) {
    super(`missing record in table "key": revision ${main}.${sub} is indexed but not in the store`);
    this.name = "LostRecord";
    this.main = main;
    this.sub = sub;
  }
}

/**
 * Reads a record by revision. Throws LostRecord or CorruptRecord. With `isBorrowed`, the result may
 * share the backend's memory and must be used at once (see `Backend.get`).
 */
export function readRecord(
  backend: Backend,
  main: number,
  sub: number,
  isBorrowed = false,
): EncodedKeyValue {
  const record = backend.get("key", revisionKey(main, sub, false), isBorrowed);
  if (record === undefined) throw new LostRecord(main, sub);
  return record;
}

/** Size of a record in bytes, without reading it. */
export function recordSize(backend: Backend, main: number, sub: number): number {
  const bytes = backend.sizeOf("key", revisionKey(main, sub, false));
  if (bytes === undefined) throw new LostRecord(main, sub);
  return bytes;
}

/** Returns the row key of the record at this revision, in a new buffer. */
export function rowKeyOf(main: number, sub: number): Buffer {
  return Buffer.from(revisionKey(main, sub, false));
}

/**
 * A reference to a record in the store. It holds only the key and revision, and reads the record on
 * demand.
 */
export class StoredRecord implements RecordRef {
  readonly key: Key;
  readonly createRevision: number | undefined;
  readonly #backend: Backend;
  readonly #main: number;
  readonly #sub: number;

  constructor(backend: Backend, key: Key, main: number, sub: number, createRevision?: number) {
    this.key = key;
    this.createRevision = createRevision;
    this.#backend = backend;
    this.#main = main;
    this.#sub = sub;
  }

  rowKey(): Buffer {
    return rowKeyOf(this.#main, this.#sub);
  }

  sizeBytes(): number {
    return recordSize(this.#backend, this.#main, this.#sub);
  }

  read(): EncodedKeyValue {
    return readRecord(this.#backend, this.#main, this.#sub);
  }
}

/**
 * A superseded record without its value. It is read from the store, because the index holds the
 * version, create revision and lease only for a key's newest revision.
 */
export class OldKeyOnlyRecord implements RecordRef {
  readonly key: Key;
  readonly #stored: StoredRecord;
  #record: EncodedKeyValue | undefined;

  constructor(stored: StoredRecord) {
    this.key = stored.key;
    this.#stored = stored;
  }

  rowKey(): Buffer {
    return this.#stored.rowKey();
  }

  sizeBytes(): number {
    return this.read().length;
  }

  read(): EncodedKeyValue {
    return (this.#record ??= withoutValue(this.#stored.read()));
  }
}

/** A record that is in memory already. */
export class LoadedRecord implements RecordRef {
  readonly key: Key;
  readonly #record: EncodedKeyValue;

  constructor(key: Key, record: EncodedKeyValue) {
    this.key = key;
    this.#record = record;
  }

  rowKey(): undefined {}

  sizeBytes(): number {
    return this.#record.length;
  }

  read(): EncodedKeyValue {
    return this.#record;
  }
}

/**
 * Returns the record that the index has just located, without its value. If that is the key's
 * newest revision, it is built from the index without reading the store (KV-06).
 */
export function keyOnlyRecord(
  backend: Backend,
  index: KeyIndex,
  key: Key,
  slot: number,
): EncodedKeyValue {
  if (index.isNewest(slot)) {
    return marshalKeyValue({
      key,
      createRevision: index.create,
      modRevision: index.main,
      version: index.version,
      value: EMPTY,
      lease: index.lease(slot),
    });
  }
  return withoutValue(readRecord(backend, index.main, index.sub));
}

export function withoutValue(stored: EncodedKeyValue): EncodedKeyValue {
  const record = decodeKeyValue(stored);
  record.value = EMPTY;
  return marshalKeyValue(record);
}

/** What the store keeps for a deleted key. */
export function tombstoneRecord(key: Key): EncodedKeyValue {
  return pairOf(key, 0);
}

/** What a watcher sees of a deleted key. */
export function deletedRecord(key: Key, main: number): EncodedKeyValue {
  return pairOf(key, main);
}

/** A row of table `key` as a watcher sees it. */
export function changeOf(row: { key: Buffer; value: Buffer }, main: number, sub: number): Change {
  const key = keyValueKey(row.value);
  if (isTombstoneKey(row.key)) {
    return { type: "delete", key, record: deletedRecord(key, main), sub };
  }
  return { type: "put", key, record: row.value, sub };
}

function pairOf(key: Key, modRevision: number): EncodedKeyValue {
  return marshalKeyValue({
    key,
    createRevision: 0,
    modRevision,
    version: 0,
    value: EMPTY,
    lease: 0n,
  });
}
