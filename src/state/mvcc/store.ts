/**
 * The multi-version key-value store. Each write transaction creates a revision, and only one can be
 * open at a time. Readers can read at any revision that has not been compacted.
 *
 * A read looks up the key's revision in the in-memory index, and then reads that record from the
 * backend. Writes are synchronous, and use no clock. Read next: key-index.ts, write-transaction.ts,
 * compaction.ts, restore.ts.
 */
import { type Backend, BackendFailed } from "#backend";
import { assert, type Key, type Wait } from "#base";
import { type EncodedKeyValue, valueBytesOf } from "#wire";
import { type CheckpointFile, recordsUntilCheckpoint } from "./checkpoint.ts";
import type { Compaction } from "./compaction.ts";
import { CreationOrder } from "./creation-order.ts";
import { hashRecords } from "./hash-kv.ts";
import { type KeyIndex, LATEST } from "./key-index.ts";
import {
  CHECKPOINT_RECORDS,
  CHECKPOINT_RECORD_BYTES,
  NEXT_CHANGE_KEYS,
  SORTED_LEASE_KEYS_MAX,
  SKIPPED_KEYS_MAX,
} from "./limits.ts";
import { isEmptySpan, refusalOf, spanOf } from "./range.ts";
import { LocatedRecord, readRecord, recordSize, rowKeyOf, sourceOf } from "./records.ts";
import type { RecordSizes } from "./record-sizes.ts";
import { RangeCounts } from "./range-counts.ts";
import { StoreCursor } from "./range-cursor.ts";
import { prefetchChanges, readChanges, readRevisions } from "./stored-changes.ts";
import type {
  ByCreation,
  ChangeCursor,
  CheckpointingStore,
  CompactOutcome,
  FirstCreated,
  KeptTombstones,
  StoreStats,
  HashOutcome,
  KeyAt,
  RangeCursor,
  RangeOutcome,
  RangeQuery,
  RecordRef,
  RevisionChanges,
  RevisionPin,
  WriteObserver,
  WriteTransaction,
} from "./types.ts";
import { StoreTransaction, type TransactionHost } from "./write-transaction.ts";

export interface StoreParts {
  readonly backend: Backend;
  readonly index: KeyIndex;
  readonly recordSizes: RecordSizes;
  readonly compaction: Compaction;
  readonly checkpoint: CheckpointFile | undefined;
  readonly currentRevision: number;
  /** Records replayed at startup because the checkpoint did not cover them. */
  readonly tailRecords: number;
  yieldToLoop(): Promise<void>;
}

export class MvccStore implements CheckpointingStore, TransactionHost {
  readonly backend: Backend;
  readonly index: KeyIndex;
  currentRevision: number;
  keyCount: number;
  putBytes = 0;
  readonly recordSizes: RecordSizes;
  readonly compaction: Compaction;
  readonly counts: RangeCounts;
  readonly #creationOrder: CreationOrder;
  readonly #checkpoint: CheckpointFile | undefined;
  readonly yieldToLoop: () => Promise<void>;
  #isCheckpointing = false;
  /** How many records a restart would have to replay. A large record is counted as several. */
  #tailRecords: number;
  /** The part of `putBytes` that has been added to `#tailRecords`. */
  #tailPutBytes = 0;
  /** After a failed checkpoint, the next is not due until `#tailRecords` reaches this. */
  #retryRecords = 0;
  #isWriting = false;
  /**
   * 1 if the index holds the empty key, and otherwise 0. A restore's revision bump writes that key
   * permanently, and `keyCount` must not include it.
   */
  readonly #bumpKeys: number;

  constructor(parts: StoreParts) {
    this.backend = parts.backend;
    this.index = parts.index;
    this.recordSizes = parts.recordSizes;
    this.currentRevision = parts.currentRevision;
    this.#bumpKeys = Number(parts.index.locate("", parts.currentRevision));
    this.keyCount = parts.index.liveKeys - this.#bumpKeys;
    this.#tailRecords = parts.tailRecords;
    this.compaction = parts.compaction;
    this.#checkpoint = parts.checkpoint;
    this.yieldToLoop = parts.yieldToLoop;
    this.counts = new RangeCounts(parts.index, parts.yieldToLoop);
    this.compaction.onDrop = (key) => this.recordSizes.subtract(this.backend, key);
    this.#creationOrder = new CreationOrder(parts.index);
    this.compaction.onTombstoneDropped = (main) => {
      if (parts.checkpoint?.noteTombstoneDropped(main) !== true) return;
      this.#tailRecords = this.index.keys + this.index.oldRevisions;
    };
  }

  get historyCount(): number {
    return this.index.oldRevisions + this.index.keys - this.index.liveKeys;
  }

  get compactRevision(): number {
    return this.compaction.revision;
  }

  get stats(): StoreStats {
    const { work, readers } = this.compaction;
    const indexBytes = this.index.usedBytes;
    return { ...work, putBytes: this.putBytes, pinnedReads: readers.size, indexBytes };
  }

  get keptTombstones(): Readonly<KeptTombstones> {
    return this.index.kept;
  }

  get isCompacting(): boolean {
    return this.compaction.isRunning;
  }

  range(query: RangeQuery): RangeOutcome {
    return this.rangeAt(query, this.currentRevision);
  }

  rangeAt(query: RangeQuery, currentRevision: number): RangeOutcome {
    const refusal = refusalOf(query, currentRevision, this.compactRevision);
    if (refusal !== undefined) return { kind: refusal };
    const revision = query.revision <= 0 ? currentRevision : query.revision;
    if (query.rangeEnd === "") return this.#point(query, revision);
    assert(query.countOnly, "the records of many keys must be read in slices");
    return { kind: "ok", kvs: [], count: this.countAt(query, currentRevision) };
  }

  locate(query: RangeQuery, onCut?: (lastKey: Key) => void): RecordRef[] {
    return this.locateAt(query, this.currentRevision, onCut);
  }

  locateAt(
    query: RangeQuery,
    currentRevision: number,
    onCut?: (lastKey: Key) => void,
  ): RecordRef[] {
    const { index } = this;
    const revision = query.revision <= 0 ? currentRevision : query.revision;
    const span = spanOf(query.key, query.rangeEnd);
    const source = sourceOf(this, query);
    if (span.isPoint) {
      const slot = index.slotOf(query.key);
      if (slot === -1 || !index.locateSlot(slot, revision)) return [];
      return [new LocatedRecord(source, slot)];
    }
    const refs: RecordRef[] = [];
    if (isEmptySpan(span)) return refs;
    const visit = (slot: number): boolean =>
      refs.push(new LocatedRecord(source, slot)) !== query.limit;
    let skipped = 0;
    const skip = (slot: number): boolean => {
      if (onCut === undefined || ++skipped < SKIPPED_KEYS_MAX) return true;
      onCut(index.slots.key(slot));
      return false;
    };
    if (query.isDescending === true) index.walkBack(span.lo, span.hi, revision, visit, skip);
    else index.walk(span.lo, span.hi, revision, visit, skip);
    return refs;
  }

  get isCold(): boolean {
    return this.backend.isCold;
  }

  prefetch(refs: readonly RecordRef[]): Wait {
    if (!this.isCold) return undefined;
    return this.backend.prefetch(
      refs.map((ref) => ref.rowKey()).filter((key) => key !== undefined),
    );
  }

  prefetchKeys(keys: readonly KeyAt[]): Wait {
    if (!this.isCold) return undefined;
    const { index } = this;
    const rowKeys: Buffer[] = [];
    for (const { key, revision } of keys) {
      const isLive = index.locate(key, revision <= 0 ? LATEST : revision);
      if (isLive) rowKeys.push(rowKeyOf(index.main, index.sub));
    }
    return this.backend.prefetch(rowKeys);
  }

  prepareCount(query: RangeQuery): Wait {
    const { key, rangeEnd, revision } = query;
    if (rangeEnd === "" || revision <= 0) return undefined;
    const span = spanOf(key, rangeEnd);
    if (isEmptySpan(span) || revision < this.compaction.scrubbedRevision) return undefined;
    return this.counts.prepare(span.lo, span.hi, revision, this.#isWriting);
  }

  prefetchChanges(main: number, sub: number, maxChanges: number): Wait {
    return prefetchChanges(this.backend, { main, sub }, maxChanges);
  }

  prefetchCompactStep(maxRecords: number): Wait {
    return this.compaction.prefetchStep(maxRecords);
  }

  count(query: RangeQuery): number {
    return this.countAt(query, this.currentRevision);
  }

  countAt(query: RangeQuery, currentRevision: number): number {
    const revision = query.revision <= 0 ? currentRevision : query.revision;
    const span = spanOf(query.key, query.rangeEnd);
    if (span.isPoint) return this.index.locate(query.key, revision) ? 1 : 0;
    return isEmptySpan(span) ? 0 : this.counts.count(span.lo, span.hi, revision);
  }

  firstCreated(query: RangeQuery, order: ByCreation): FirstCreated | undefined {
    return this.#creationOrder.first(query, order, this.currentRevision);
  }

  pin(revision: number): RevisionPin {
    return this.compaction.pin(revision);
  }

  leasedKeys(lease: bigint, keysMax = Number.POSITIVE_INFINITY): Key[] | undefined {
    const { slots } = this.index;
    const keys: Key[] = [];
    for (const slot of slots.leases.slotsOf(lease)) {
      if (keys.push(slots.key(slot)) > keysMax) return undefined;
    }
    return keys.length <= SORTED_LEASE_KEYS_MAX ? keys.sort() : keys;
  }

  openRange(query: RangeQuery): RangeCursor | "compacted" | "future" {
    const refusal = refusalOf(query, this.currentRevision, this.compactRevision);
    if (refusal !== undefined) return refusal;
    const revision = query.revision <= 0 ? this.currentRevision : query.revision;
    return new StoreCursor(this, query, revision);
  }

  get(key: Key, revision: number): EncodedKeyValue | undefined {
    if (revision > 0 && revision < this.compactRevision) return undefined;
    if (!this.index.locate(key, revision <= 0 ? this.currentRevision : revision)) return undefined;
    return readRecord(this.backend, this.index.main, this.index.sub);
  }

  valueBytes(key: Key): number | undefined {
    const { index } = this;
    const slot = index.slotOf(key);
    if (slot === -1 || !index.locateSlot(slot, LATEST)) return undefined;
    return valueBytesOf(recordSize(this.backend, index.main, index.sub), {
      key,
      createRevision: index.slots.create(slot),
      modRevision: index.main,
      version: index.slots.version(slot),
      lease: index.lease(slot),
    });
  }

  begin(observer?: WriteObserver): WriteTransaction {
    assert(!this.#isWriting, "a write transaction is already open");
    this.#isWriting = true;
    return new StoreTransaction(this, observer);
  }

  endTransaction(changeCount: number): void {
    this.#isWriting = false;
    if (changeCount === 0) return;
    this.currentRevision += 1;
    this.keyCount = this.index.liveKeys - this.#bumpKeys;
    this.#tailRecords +=
      changeCount + (this.putBytes - this.#tailPutBytes) / CHECKPOINT_RECORD_BYTES;
    this.#tailPutBytes = this.putBytes;
  }

  compact(revision: number): CompactOutcome {
    if (revision <= this.compactRevision) return "compacted";
    if (revision > this.currentRevision) return "future";
    this.compaction.schedule(revision);
    return "ok";
  }

  compactStep(maxRecords: number): boolean {
    // Wait for an open transaction: it refers to index entries that compaction could free.
    if (this.#isWriting) return this.isCompacting;
    return this.compaction.step(maxRecords);
  }

  changesFrom(lo: number, maxChanges: number): RevisionChanges[] | "compacted" | "large" {
    if (lo < this.compactRevision) return "compacted";
    return readRevisions(this.backend, { lo, last: this.currentRevision }, maxChanges);
  }

  nextChange(key: Key, end: Key, lo: number): number {
    const next = this.index.nextChange(key, end, lo, NEXT_CHANGE_KEYS);
    return next ?? this.currentRevision + 1;
  }

  changesWithin(main: number, sub: number, maxChanges: number): RevisionChanges[] | "compacted" {
    if (main < this.compactRevision) return "compacted";
    return readChanges(this.backend, { main, sub, last: this.currentRevision }, maxChanges);
  }

  openChanges(main: number): ChangeCursor {
    const pin = this.pin(main);
    return {
      read: (sub, maxChanges) => {
        if (pin.isCompacted) return "compacted";
        return readChanges(this.backend, { main, sub, last: main }, maxChanges)[0]?.changes ?? [];
      },
      close: () => pin.release(),
    };
  }

  compactionHash(revision: number): HashOutcome | undefined {
    return this.compaction.hashes.at(revision);
  }

  async hashKv(
    revision: number,
    rest?: () => Promise<void>,
  ): Promise<HashOutcome | "compacted" | "future"> {
    const compactRevision = this.compactRevision;
    if (revision > 0 && revision < compactRevision) return "compacted";
    if (revision > this.currentRevision) return "future";
    const hashRevision = revision <= 0 ? this.currentRevision : revision;
    this.compaction.hold();
    try {
      const { index: appliedIndex } = this.backend.applied;
      await this.backend.commit();
      await this.counts.prepare("", undefined, hashRevision);
      const hasLiveKeys = this.counts.count("", undefined, hashRevision) > 0;
      const view = this.backend.openReadView();
      try {
        if (view.applied.index < appliedIndex) {
          throw new BackendFailed("cannot hash the store: it is being closed", "CLOSED");
        }
        const hash = await hashRecords({
          view,
          backend: this.backend,
          hasLiveKeys,
          index: this.index,
          revision: hashRevision,
          compactRevision,
          yieldToLoop: rest ?? this.yieldToLoop,
        });
        return { hash, compactRevision, hashRevision };
      } finally {
        view.close();
      }
    } finally {
      this.compaction.release();
    }
  }

  isCheckpointDue(isLast: boolean): boolean {
    if (this.#checkpoint === undefined || this.isCompacting || this.#isCheckpointing) return false;
    const least = isLast ? CHECKPOINT_RECORDS : Math.max(CHECKPOINT_RECORDS, this.#retryRecords);
    return this.#tailRecords >= Math.max(least, recordsUntilCheckpoint(this.index, isLast));
  }

  async checkpoint(rest = this.yieldToLoop): Promise<boolean> {
    if (this.#checkpoint === undefined || this.isCompacting || this.#isCheckpointing) return false;
    if (this.#checkpoint.revision === this.currentRevision) return true;
    this.#isCheckpointing = true;
    this.compaction.hold();
    const before = this.#tailRecords;
    this.#retryRecords = before + CHECKPOINT_RECORDS;
    try {
      const newRecords = (): number => this.#tailRecords - before;
      await this.#checkpoint.write(this.index, this.currentRevision, { rest, newRecords });
      this.#tailRecords -= before;
      this.#retryRecords = 0;
      return true;
    } finally {
      this.compaction.release();
      this.#isCheckpointing = false;
    }
  }

  #point(query: RangeQuery, revision: number): RangeOutcome {
    const { index } = this;
    const slot = index.slotOf(query.key);
    if (slot === -1 || !index.locateSlot(slot, revision)) return { kind: "ok", kvs: [], count: 0 };
    if (query.countOnly) return { kind: "ok", kvs: [], count: 1 };
    return { kind: "ok", kvs: [new LocatedRecord(sourceOf(this, query), slot).read()], count: 1 };
  }
}
