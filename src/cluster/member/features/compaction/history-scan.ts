/**
 * Reads the history from its oldest change on, and adds up what a compaction would free. A change
 * makes its key's previous record obsolete, so a history of new keys frees nothing. The scan is
 * valid until the next compaction.
 */
import type { Wait } from "#base";
import type { RecordRef, Store } from "#mvcc";

const STEP_CHANGES = 256;
/** What the key index takes for an old revision, and for a key in addition to its length. */
const INDEX_BYTES = { revision: 24, key: 48 };
const ONE_KEY = { rangeEnd: "", limit: 1, countOnly: false, keysOnly: false };

export type ScannedStore = Pick<
  Store,
  "changesWithin" | "compactRevision" | "keptTombstones" | "locate" | "prefetch" | "prefetchChanges"
>;

/** Bytes in the store, and in the key index. */
export interface Amounts {
  store: number;
  index: number;
}

export class HistoryScan {
  /** What a compaction to `revision` frees. */
  readonly freed: Amounts;
  revision: number;
  readonly #store: ScannedStore;
  readonly #compactRevision: number;
  /** The next change to read. */
  #main: number;
  #sub = 0;

  constructor(store: ScannedStore) {
    this.#store = store;
    this.#compactRevision = store.compactRevision;
    this.#main = this.revision = Math.max(1, store.compactRevision) + 1;
    this.freed = { store: store.keptTombstones.keyBytes, index: store.keptTombstones.indexBytes };
  }

  isValidFor(store: ScannedStore): boolean {
    return store === this.#store && store.compactRevision === this.#compactRevision;
  }

  isPast(revision: number): boolean {
    return this.#main > revision;
  }

  /**
   * Reads some changes up to revision `last`, and stops once `isEnough`. It yields what it waits
   * for, and must be resumed only while the scan is valid. Throws on a corrupt record.
   */
  *step(last: number, isEnough: () => boolean): Generator<Wait, void, void> {
    const store = this.#store;
    yield store.prefetchChanges(this.#main, this.#sub, STEP_CHANGES);
    const read = store.changesWithin(this.#main, this.#sub, STEP_CHANGES);
    const changes = (read === "compacted" ? [] : read)
      .filter(({ revision }) => revision <= last)
      .flatMap(({ revision, changes }) =>
        changes.map(({ key, sub, type }) => {
          const [previous] = store.locate({ ...ONE_KEY, key, revision: revision - 1 });
          return { revision, sub, isDelete: type === "delete", previous };
        }),
      );
    if (changes.length === 0) [this.#main, this.#sub] = [last + 1, 0];
    yield store.prefetch(changes.flatMap(({ previous }) => previous ?? []));
    for (const { revision, sub, isDelete, previous } of changes) {
      [this.#main, this.#sub] = [revision, sub + 1];
      if (previous === undefined) continue;
      this.#count(previous, isDelete);
      // A tombstone outlasts a compaction to its own revision.
      this.revision = Math.min(last, revision + Number(isDelete));
      if (isEnough()) return;
    }
  }

  #count(previous: RecordRef, isDelete: boolean): void {
    const keyBytes = previous.key.length;
    this.freed.store += previous.sizeBytes() + (isDelete ? keyBytes : 0);
    this.freed.index += INDEX_BYTES.revision + (isDelete ? INDEX_BYTES.key + keyBytes : 0);
  }
}
