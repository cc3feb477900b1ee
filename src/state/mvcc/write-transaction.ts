import { type Backend, SLICE_ROWS } from "#backend";
import { assert, type Key, type Sliced, type Wait, waitFor, type WorkBudget } from "#base";
import { borrowKeyValue } from "#wire";
import { sortedSlotsOf } from "./leased-slots.ts";
import { LISTED_CHANGES_MAX, LISTED_KEY_BYTES_MAX } from "./limits.ts";
import { PutChange } from "./put-change.ts";
import { isEmptySpan, spanOf } from "./range.ts";
import { deletedRecord, tombstoneRecord } from "./records.ts";
import { revisionKey } from "./revision.ts";
import { type KeyIndex, LATEST } from "./key-index.ts";
import type {
  ByCreation,
  Change,
  ChangeCursor,
  FirstCreated,
  Prefetching,
  RangeOutcome,
  RangeQuery,
  RecordRef,
  RevisionChanges,
  WriteObserver,
  WriteTransaction,
} from "./types.ts";
import type { RecordSizes } from "./record-sizes.ts";

/** Shared empty list; never modified. */
const NO_CHANGES: Change[] = [];

/** What a transaction needs of its store. */
export interface TransactionHost extends Prefetching {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly recordSizes: RecordSizes;
  readonly currentRevision: number;
  rangeAt(query: RangeQuery, currentRevision: number): RangeOutcome;
  locateAt(query: RangeQuery, currentRevision: number, onCut?: (lastKey: Key) => void): RecordRef[];
  countAt(query: RangeQuery, currentRevision: number): number;
  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined;
  openChanges(revision: number): ChangeCursor;
  /** Bytes of all keys and values put. */
  putBytes: number;
  /** Ends the open transaction. If `changeCount` is 0, it creates no new revision. */
  endTransaction(changeCount: number): void;
}

/** Writes go straight to the index and backend, without rollback: callers validate first. */
export class StoreTransaction implements WriteTransaction {
  readonly #host: TransactionHost;
  readonly #observer: WriteObserver | undefined;
  /** The revision that this transaction makes, if it changes anything. */
  readonly #main: number;
  /** The transaction's changes; emptied once they are too many or too large. */
  #changes: Change[] = NO_CHANGES;
  #count = 0;
  #puts = 0;
  #deletedKeyBytes = 0;
  #isOpen = true;

  constructor(host: TransactionHost, observer: WriteObserver | undefined) {
    this.#host = host;
    this.#observer = observer;
    this.#main = host.currentRevision + 1;
  }

  get revision(): number {
    return this.#count === 0 ? this.#main - 1 : this.#main;
  }

  get prefetching(): Prefetching {
    return this.#host;
  }

  range(query: RangeQuery): RangeOutcome {
    return this.#host.rangeAt(query, this.revision);
  }

  locate(query: RangeQuery, onCut?: (lastKey: Key) => void): RecordRef[] {
    return this.#host.locateAt(query, this.revision, onCut);
  }

  count(query: RangeQuery): number {
    return this.#host.countAt(query, this.revision);
  }

  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined {
    return this.#host.firstCreated(query, order);
  }

  put(key: Key, value: Buffer, lease: bigint): void {
    assert(this.#isOpen, "write in a transaction that has ended");
    const { index } = this.#host;
    const main = this.#main;
    const sub = this.#count;
    this.#observer?.beforeWrite(key, value.length);
    index.put(key, main, sub, lease);
    const pair = {
      key,
      createRevision: index.create,
      modRevision: main,
      version: index.version,
      value,
      lease,
    };
    this.#write(revisionKey(main, sub, false), borrowKeyValue(pair));
    this.#puts += 1;
    this.#host.putBytes += key.length + value.length;
    if (this.#counted()) this.#list(new PutChange(pair, sub));
  }

  deleteRange(key: Key, rangeEnd: Key, keysMax = Number.POSITIVE_INFINITY): Key[] {
    assert(this.#isOpen, "write in a transaction that has ended");
    const { index } = this.#host;
    const span = spanOf(key, rangeEnd);
    const keys: Key[] = [];
    if (span.isPoint) {
      if (this.#delete(key)) keys.push(key);
      return keys;
    }
    if (isEmptySpan(span)) return keys;
    index.walk(span.lo, span.hi, LATEST, (slot) => {
      const found = index.slots.key(slot);
      keys.push(found);
      return keys.length < keysMax;
    });
    for (const found of keys) this.#delete(found);
    return keys;
  }

  prefetchDelete(key: Key, rangeEnd: Key, limit: number): Wait {
    if (!this.#readsColdRecords) return undefined;
    const query = { key, rangeEnd, revision: 0, limit, countOnly: false, keysOnly: false };
    return this.#host.prefetch(this.locate(query));
  }

  /**
   * Whether a delete may have to wait for the disk. That happens if recent reads missed the page
   * cache, and a write observer (quota accounting) looks up the size of each deleted value.
   */
  get #readsColdRecords(): boolean {
    return this.#observer !== undefined && this.#host.isCold;
  }

  *deleteLeased(lease: bigint, budget: WorkBudget): Sliced<void> {
    assert(this.#isOpen, "write in a transaction that has ended");
    const { slots } = this.#host.index;
    const sorted = yield* sortedSlotsOf(slots, lease, budget);
    for (let at = 0, prefetched = 0; at < sorted.length; at += 1) {
      if (at >= prefetched && this.#readsColdRecords) {
        prefetched = at + SLICE_ROWS;
        const next = Array.from(sorted.slice(at, prefetched), (slot) => slots.key(slot));
        yield* waitFor(this.#host.prefetchKeys(next.map((key) => ({ key, revision: 0 }))));
      }
      this.#delete(slots.key(sorted[at] as number));
      if (budget.spend(1)) yield;
    }
  }

  end(): RevisionChanges | undefined {
    assert(this.#isOpen, "the transaction has already ended");
    this.#isOpen = false;
    const host = this.#host;
    const revision = this.#main;
    host.endTransaction(this.#count);
    if (this.#count === 0) return undefined;
    if (this.#isListed) return { revision, changes: this.#changes };
    const counts = { puts: this.#puts, deletes: this.#count - this.#puts };
    const unlisted = { ...counts, open: () => host.openChanges(revision) };
    return { revision, changes: NO_CHANGES, unlisted };
  }

  #write(rowKey: Buffer, record: Buffer): void {
    this.#host.backend.put("key", rowKey, record);
    this.#host.recordSizes.add(rowKey.length, record.length);
  }

  #delete(key: Key): boolean {
    const { index } = this.#host;
    const main = this.#main;
    const sub = this.#count;
    this.#observer?.beforeWrite(key, undefined);
    if (!index.tombstone(key, main, sub)) return false;
    this.#write(revisionKey(main, sub, true), tombstoneRecord(key));
    this.#deletedKeyBytes += key.length;
    if (this.#counted()) this.#list({ type: "delete", key, record: deletedRecord(key, main), sub });
    return true;
  }

  get #isListed(): boolean {
    return this.#count <= LISTED_CHANGES_MAX && this.#deletedKeyBytes <= LISTED_KEY_BYTES_MAX;
  }

  /** Counts a change. Returns false once there are too many to keep in memory for watchers. */
  #counted(): boolean {
    this.#count += 1;
    if (this.#isListed) return true;
    this.#changes = NO_CHANGES;
    return false;
  }

  /**
   * Appends a change to the list. The first change gets an array of length 1, because `push` on an
   * empty array reserves 17 elements, and most transactions change one key.
   */
  #list(change: Change): void {
    if (this.#changes === NO_CHANGES) this.#changes = [change];
    else this.#changes.push(change);
  }
}
