/** Reads and builds the records of table `key`. */
import type { Backend } from "#backend";
import type { Key } from "#base";
import {
  borrowKeyValue,
  decodeKeyValue,
  type EncodedKeyValue,
  keyValueCreateRevision,
  keyValueKey,
  keyValueVersion,
  marshalKeyValue,
  sizeKeyOnlyPair,
} from "#wire";
import type { KeyIndex } from "./key-index.ts";
import { isTombstoneKey, revisionKey } from "./revision.ts";
import type { Change, RangeQuery, RecordRef } from "./types.ts";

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

/** A reference to the record that the index has just located. It reads the record on demand. */
export class LocatedRecord implements RecordRef {
  readonly modRevision: number;
  readonly #source: RecordSource;
  readonly #slot: number;
  readonly #sub: number;
  /** These three are 0 unless the record was its key's newest. */
  readonly #create: number;
  readonly #version: number;
  readonly #lease: bigint;

  constructor(source: RecordSource, slot: number) {
    const { index } = source;
    const isNewest = index.isNewest(slot);
    this.#source = source;
    this.#slot = slot;
    this.modRevision = index.main;
    this.#sub = index.sub;
    this.#create = isNewest ? index.create : 0;
    this.#version = isNewest ? index.version : 0;
    this.#lease = isNewest && source.keysOnly ? index.lease(slot) : 0n;
  }

  get key(): Key {
    return this.#source.key ?? this.#source.index.slots.key(this.#slot);
  }

  get isIndexed(): boolean {
    return this.#version !== 0;
  }

  get createRevision(): number {
    return this.isIndexed ? this.#create : keyValueCreateRevision(this.#stored(true));
  }

  get version(): number {
    return this.isIndexed ? this.#version : keyValueVersion(this.#stored(true));
  }

  rowKey(): Buffer | undefined {
    if (this.#source.keysOnly && this.isIndexed) return undefined;
    return rowKeyOf(this.modRevision, this.#sub);
  }

  sizeBytes(): number {
    const { index, keysOnly } = this.#source;
    if (!keysOnly) return this.storedBytes();
    if (!this.isIndexed) return this.read().length;
    return sizeKeyOnlyPair(index.slots.keyBytes(this.#slot), this, this.#lease);
  }

  storedBytes(): number {
    return recordSize(this.#source.backend, this.modRevision, this.#sub);
  }

  read(isBorrowed = false): EncodedKeyValue {
    if (!this.#source.keysOnly) return this.#stored(isBorrowed);
    if (!this.isIndexed) return withoutValue(this.#stored(true));
    const { key, createRevision, modRevision, version } = this;
    const pair = { key, createRevision, modRevision, version, value: EMPTY, lease: this.#lease };
    return isBorrowed ? borrowKeyValue(pair) : marshalKeyValue(pair);
  }

  #stored(isBorrowed: boolean): EncodedKeyValue {
    return readRecord(this.#source.backend, this.modRevision, this.#sub, isBorrowed);
  }
}

/** What the records of one query share. */
export interface RecordSource {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly keysOnly: boolean;
  /** Set if the query is for one key. */
  readonly key: Key | undefined;
}

export function sourceOf(
  { backend, index }: Pick<RecordSource, "backend" | "index">,
  { key, rangeEnd, keysOnly }: RangeQuery,
): RecordSource {
  return { backend, index, keysOnly, key: rangeEnd === "" ? key : undefined };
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
