/**
 * An in-memory backend with a disk's crash semantics, for the simulator and tests.
 *
 * A `StableStorage` stands for the disk and outlives the backend, as a file outlives a process.
 * Writes reach it one batch at a time, when the batch becomes durable.
 */
import { assert, compareKeys, type Wait } from "#base";
import { BackendFailed, CorruptRecord } from "../../../src/storage/backend/errors.ts";
import { recordChecksum } from "../../../src/storage/backend/record-checksum.ts";
import {
  KEY_BYTES_MAX,
  META_CONSISTENT_INDEX,
  META_TERM,
  TABLE_NAMES,
  type AppliedPoint,
  type Backend,
  type ReadView,
  type Row,
  type Table,
  type VerifiedSlice,
} from "../../../src/storage/backend/types.ts";
import { verifyByScan } from "../../../src/storage/backend/verify.ts";

interface Operation {
  readonly table: Table;
  readonly key: string;
  readonly value: Buffer | undefined;
}

interface SealedBatch {
  readonly operations: readonly Operation[];
  readonly applied: AppliedPoint;
  readonly bytes: number;
  resolve(): void;
  reject(error: Error): void;
}

/** Sorted keys beside their values. */
class MemoryTable {
  readonly keys: string[];
  readonly values: Map<string, Buffer>;
  /** Total size of all keys and values. */
  bytes: number;

  constructor(keys: string[] = [], values: Map<string, Buffer> = new Map(), bytes = 0) {
    this.keys = keys;
    this.values = values;
    this.bytes = bytes;
  }

  clone(): MemoryTable {
    return new MemoryTable([...this.keys], new Map(this.values), this.bytes);
  }

  set(key: string, value: Buffer | undefined): void {
    const known = this.values.get(key);
    const isKnown = known !== undefined;
    if (known !== undefined) this.bytes -= key.length + known.length;
    if (value !== undefined) this.bytes += key.length + value.length;
    if (value === undefined) {
      if (!isKnown) return;
      this.values.delete(key);
      this.keys.splice(this.lowerBound(key), 1);
      return;
    }
    this.values.set(key, value);
    if (isKnown) return;
    const last = this.keys.at(-1);
    if (last === undefined || last < key) this.keys.push(key);
    else this.keys.splice(this.lowerBound(key), 0, key);
  }

  lowerBound(key: string): number {
    let low = 0;
    let high = this.keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKeys(this.keys[middle] as string, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

type Tables = Map<Table, MemoryTable>;

/** The simulated disk: the state that survives a crash. */
export class StableStorage {
  tables: Tables = new Map(TABLE_NAMES.map((name) => [name, new MemoryTable()]));
  applied: AppliedPoint = { index: 0, term: 0 };
  /** Records that a test has damaged, as table and key. */
  readonly damaged = new Set<string>();

  /** If set, the store is cold: each prefetch of stored records takes as long as this does. */
  readDisk: (() => Promise<void>) | undefined;
  /** Rows of table `key` that were prefetched while cold. A test empties it to evict them. */
  readonly cached = new Set<string>();
  /** Stored records that were read while cold, without a prefetch. */
  blockingReads = 0;

  /** A bit flip in the stored value: reads of it throw CorruptRecord until it is written again. */
  damage(table: Table, key: Buffer): void {
    this.damaged.add(damageName(table, key.latin1Slice()));
  }

  clone(): StableStorage {
    const copy = new StableStorage();
    copy.tables = new Map([...this.tables].map(([name, table]) => [name, table.clone()]));
    copy.applied = this.applied;
    for (const name of this.damaged) copy.damaged.add(name);
    return copy;
  }

  /** Corrupts up to `count` of a table's last records, and returns how many. */
  damageNewest(table: Table, count: number): number {
    const newest = tableOf(this.tables, table).keys.slice(-count);
    for (const key of newest) this.damage(table, Buffer.from(key, "latin1"));
    return newest.length;
  }

  write(operations: readonly Operation[], applied: AppliedPoint): void {
    for (const { table, key, value } of operations) {
      tableOf(this.tables, table).set(key, value);
      this.damaged.delete(damageName(table, key));
    }
    this.applied = applied;
  }
}

export interface MemoryBackendOptions {
  /** Shared with the backend that is opened after a crash. Defaults to an empty one. */
  readonly storage?: StableStorage;
  /** When a commit is durable: in the next microtask ("auto"), or on `settleOldest` ("manual"). */
  readonly settle?: "auto" | "manual";
}

export class MemoryBackend implements Backend {
  readonly compression = "none";
  applied: AppliedPoint;
  failure: BackendFailed | undefined;
  #isAbandoned = false;
  readonly storage: StableStorage;
  readonly #settle: "auto" | "manual";
  readonly #visible: Tables;
  #operations: Operation[] = [];
  #operationBytes = 0;
  #sealed: SealedBatch[] = [];
  #isClosed = false;

  constructor(options: MemoryBackendOptions = {}) {
    this.storage = options.storage ?? new StableStorage();
    this.#settle = options.settle ?? "auto";
    this.#visible = cloneTables(this.storage.tables);
    this.applied = this.storage.applied;
  }

  get durable(): AppliedPoint {
    return this.storage.applied;
  }

  get pendingOperations(): number {
    return this.#operations.length;
  }

  get pendingBytes(): number {
    return this.#operationBytes;
  }

  get overlayBytes(): number {
    return this.#sealed.reduce((sum, batch) => sum + batch.bytes, this.#operationBytes);
  }

  get isCold(): boolean {
    return this.storage.readDisk !== undefined;
  }

  prefetch(keys: readonly Buffer[]): Wait {
    return this.#fetch(keys.map((key) => key.latin1Slice()));
  }

  prefetchScan(lo: Buffer, limit: number): Wait {
    if (!this.isCold) return undefined;
    const table = tableOf(this.storage.tables, "key");
    const first = table.lowerBound(lo.latin1Slice());
    return this.#fetch(table.keys.slice(first, first + limit + 1));
  }

  #fetch(keys: readonly string[]): Wait {
    const { storage } = this;
    if (!keys.some((key) => isUncached(storage, "key", key))) return undefined;
    return storage.readDisk?.().then(() => {
      for (const key of keys) storage.cached.add(key);
    });
  }

  sizeOf(table: Table, key: Buffer): number | undefined {
    this.#assertOpen();
    if (isUncached(this.storage, table, key.latin1Slice())) this.storage.blockingReads += 1;
    return tableOf(this.#visible, table).values.get(key.latin1Slice())?.length;
  }

  get(table: Table, key: Buffer): Buffer | undefined {
    this.#assertOpen();
    return readTable(this.#visible, this.storage, table, key.latin1Slice());
  }

  scan(
    table: Table,
    lo: Buffer,
    hi: Buffer | undefined,
    limit: number,
    bytesMax = Number.POSITIVE_INFINITY,
  ): Row[] {
    this.#assertOpen();
    return scanTable(this.#visible, this.storage, { table, lo, hi, limit, bytesMax });
  }

  put(table: Table, key: Buffer, value: Buffer): number {
    assert(
      key.length > 0 && key.length <= KEY_BYTES_MAX,
      "a key must have 1 to KEY_BYTES_MAX bytes",
    );
    this.#add(table, key.latin1Slice(), Buffer.from(value));
    return recordChecksum(key, value, value.length);
  }

  delete(table: Table, key: Buffer): void {
    this.#add(table, key.latin1Slice(), undefined);
  }

  setApplied(point: AppliedPoint): void {
    this.applied = point;
  }

  commit(): Promise<void> {
    this.#assertOpen();
    if (this.failure !== undefined) return Promise.reject(this.failure);
    if (this.#isAbandoned) return Promise.resolve();
    this.#putMeta(META_CONSISTENT_INDEX, this.applied.index);
    this.#putMeta(META_TERM, this.applied.term);
    const operations = this.#operations;
    const bytes = this.#operationBytes;
    this.#operations = [];
    this.#operationBytes = 0;
    return new Promise((resolve, reject) => {
      this.#sealed.push({ operations, applied: this.applied, bytes, resolve, reject });
      if (this.#settle === "auto") queueMicrotask(() => this.settleOldest());
    });
  }

  abandon(): void {
    this.#isAbandoned = true;
  }

  /** Makes the oldest pending commit durable. Returns false if there is none. */
  settleOldest(): boolean {
    const batch = this.#sealed.shift();
    if (batch === undefined || this.failure !== undefined) return false;
    this.storage.write(batch.operations, batch.applied);
    batch.resolve();
    return true;
  }

  /** Simulates a disk failure: all sealed batches and later commits reject. */
  fail(code: string): void {
    this.failure = new BackendFailed(`the store could not be written: ${code}`, code);
    for (const batch of this.#sealed.splice(0)) batch.reject(this.failure);
  }

  /** Simulates a crash: closes this backend and returns a new one with only the durable data. */
  crash(): MemoryBackend {
    this.#isClosed = true;
    this.#sealed = [];
    return new MemoryBackend({ storage: this.storage, settle: this.#settle });
  }

  openReadView(): ReadView {
    this.#assertOpen();
    const tables = cloneTables(this.storage.tables);
    const storage = this.storage;
    return {
      applied: storage.applied,
      get: (table, key) => readTable(tables, storage, table, key.latin1Slice()),
      scan: (table, lo, hi, limit, bytesMax = Number.POSITIVE_INFINITY) =>
        scanTable(tables, storage, { table, lo, hi, limit, bytesMax }),
      close: () => {},
    };
  }

  async verify(lo: Buffer, bytesMax: number): Promise<VerifiedSlice> {
    return verifyByScan(this, lo, bytesMax);
  }

  storedRows(table: Table): number {
    return tableOf(this.storage.tables, table).keys.length;
  }

  sizeBytes(): { total: number; inUse: number } {
    let bytes = 0;
    for (const table of this.storage.tables.values()) bytes += table.bytes;
    return { total: bytes, inUse: bytes };
  }

  async defragment(): Promise<void> {}

  async close(): Promise<void> {
    if (this.#isClosed) return;
    if (this.failure === undefined) {
      const last = this.commit();
      while (this.settleOldest());
      await last;
    }
    this.#isClosed = true;
  }

  #add(table: Table, key: string, value: Buffer | undefined): void {
    this.#assertOpen();
    tableOf(this.#visible, table).set(key, value);
    this.#operations.push({ table, key, value });
    this.#operationBytes += key.length + (value?.length ?? 0);
  }

  #putMeta(key: string, value: number): void {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(value));
    this.#add("meta", key, bytes);
  }

  #assertOpen(): void {
    assert(!this.#isClosed, "use of a closed backend");
  }
}

function tableOf(tables: Tables, name: Table): MemoryTable {
  return tables.get(name) as MemoryTable;
}

function cloneTables(tables: Tables): Tables {
  return new Map([...tables].map(([name, table]) => [name, table.clone()]));
}

function damageName(table: Table, key: string): string {
  return `${table}/${key}`;
}

function isUncached(storage: StableStorage, table: Table, key: string): boolean {
  if (storage.readDisk === undefined || table !== "key" || storage.cached.has(key)) return false;
  return tableOf(storage.tables, table).values.has(key);
}

function readTable(
  tables: Tables,
  storage: StableStorage,
  table: Table,
  key: string,
): Buffer | undefined {
  const value = tableOf(tables, table).values.get(key);
  if (value === undefined) return undefined;
  if (isUncached(storage, table, key)) storage.blockingReads += 1;
  const isDurable = tableOf(storage.tables, table).values.get(key) === value;
  if (isDurable && storage.damaged.has(damageName(table, key))) {
    throw new CorruptRecord(table, Buffer.from(key, "latin1"), 0, 1);
  }
  return Buffer.from(value);
}

function scanTable(
  tables: Tables,
  storage: StableStorage,
  query: {
    readonly table: Table;
    readonly lo: Buffer;
    readonly hi: Buffer | undefined;
    readonly limit: number;
    readonly bytesMax: number;
  },
): Row[] {
  const table = tableOf(tables, query.table);
  const hi = query.hi?.latin1Slice();
  const rows: Row[] = [];
  let bytes = 0;
  for (let at = table.lowerBound(query.lo.latin1Slice()); at < table.keys.length; at += 1) {
    const key = table.keys[at] as string;
    if (rows.length >= query.limit || (hi !== undefined && key >= hi)) break;
    const value = readTable(tables, storage, query.table, key) as Buffer;
    bytes += value.length;
    if (rows.length > 0 && bytes > query.bytesMax) break;
    rows.push({ key: Buffer.from(key, "latin1"), value });
  }
  return rows;
}
