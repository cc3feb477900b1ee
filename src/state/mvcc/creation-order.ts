/**
 * Finds the oldest or newest key of a range without visiting the other keys. Every waiter for a
 * lock or an election asks for these, so a scan would cost the square of the number of waiters.
 *
 * The keys of such a range are cached in the order of their creation. Writes do not maintain the
 * cache. Instead, a query appends the new keys from the subtrees of the index that have changed,
 * and removes the deleted keys that it meets. Beyond the cache's limits, the caller scans.
 */
import type { Key } from "#base";
import type { KeyIndex } from "./key-index.ts";
import { spanOf } from "./range.ts";
import type { ByCreation, FirstCreated, RangeQuery } from "./types.ts";

/** A range with fewer keys is cheap to scan. */
const KEYS_MIN = 64;
/** The most keys that one query adds, which takes about 10 ms. */
const ADDED_KEYS_MAX = 20_000;
/** The memory of the cache. The ranges that were used least recently are dropped beyond it. */
const BYTES_MAX = 8 * 1024 * 1024;
/** The memory of an entry, apart from its key. */
const ENTRY_BYTES = 64;

interface Entry {
  readonly key: Key;
  readonly create: number;
}

function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { key }) => sum + key.length + ENTRY_BYTES, 0);
}

/** The keys of one range, by create revision and then by key. Some may have been deleted since. */
class CachedRange {
  bytes: number;
  readonly #index: KeyIndex;
  readonly #lo: Key;
  readonly #hi: Key | undefined;
  #entries: Entry[] = [];
  /** The entries include every live key that was created up to this revision. */
  #revision = 0;
  /** The keys that the running query has visited. */
  #visited = 0;

  constructor(index: KeyIndex, lo: Key, hi: Key | undefined) {
    this.#index = index;
    this.#lo = lo;
    this.#hi = hi;
    this.bytes = 2 * (lo.length + (hi?.length ?? 0));
  }

  /** Adds the keys that are new. Returns false if they are too many, which ends this cache. */
  update(completeRevision: number, liveKeys: number): boolean {
    const { slots } = this.#index;
    this.#visited = 0;
    // A transaction that was open at the last query may have created more keys since.
    this.bytes -= bytesOf(this.#entries.splice(this.#after(this.#revision)));
    if (this.#entries.length > 2 * liveKeys) {
      this.bytes -= bytesOf(this.#entries);
      this.#entries = this.#entries.filter((entry) => this.#isLive(entry));
      this.bytes += bytesOf(this.#entries);
    }
    const added: Entry[] = [];
    const isComplete = this.#index.walkChanged(this.#lo, this.#hi, this.#revision, (slot) => {
      this.#visited += 1;
      const create = slots.create(slot);
      if (create <= this.#revision) return true;
      const key = slots.key(slot);
      this.bytes += key.length + ENTRY_BYTES;
      return added.push({ key, create }) <= ADDED_KEYS_MAX && this.bytes <= BYTES_MAX;
    });
    if (!isComplete) return false;
    for (const entry of added.sort((a, b) => a.create - b.create)) this.#entries.push(entry);
    this.#revision = completeRevision;
    return true;
  }

  first({ isDescending, maxCreateRevision }: ByCreation): FirstCreated {
    const isWanted = (entry: Entry | undefined): entry is Entry =>
      entry !== undefined && entry.create <= maxCreateRevision;
    const oldest = this.#liveFrom(0);
    if (!isWanted(oldest)) return { key: undefined, more: false, visited: this.#visited };
    const more = isWanted(this.#liveFrom(1));
    const { key } = isDescending ? this.#newestUpTo(maxCreateRevision) : oldest;
    return { key, more, visited: this.#visited };
  }

  /** Requires that such a key exists. Of the keys of one revision, the lowest is first (KV-04). */
  #newestUpTo(revision: number): Entry {
    const entries = this.#entries;
    const end = this.#after(revision);
    let start = end;
    while (!this.#isLive(entries[start - 1] as Entry)) start -= 1;
    this.bytes -= bytesOf(entries.splice(start, end - start));
    return this.#liveFrom(this.#after((entries[start - 1] as Entry).create - 1)) as Entry;
  }

  /** Removes the deleted keys at `start`, and returns the entry that is then there. */
  #liveFrom(start: number): Entry | undefined {
    const entries = this.#entries;
    let end = start;
    while (end < entries.length && !this.#isLive(entries[end] as Entry)) end += 1;
    this.bytes -= bytesOf(entries.splice(start, end - start));
    return entries[start];
  }

  /** The position of the first entry that was created after `revision`. */
  #after(revision: number): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#entries[middle] as Entry).create <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #isLive({ key, create }: Entry): boolean {
    this.#visited += 1;
    const slot = this.#index.slotOf(key);
    const { slots } = this.#index;
    return slot !== -1 && slots.version(slot) !== 0 && slots.create(slot) === create;
  }
}

export class CreationOrder {
  readonly #index: KeyIndex;
  /** The range that was used least recently is first. */
  readonly #ranges = new Map<string, CachedRange>();
  #bytes = 0;

  constructor(index: KeyIndex) {
    this.#index = index;
  }

  /**
   * Implements `Store.firstCreated`. `query.revision` must not be 0. `completeRevision` is the
   * newest revision whose transaction has ended.
   */
  first(query: RangeQuery, order: ByCreation, completeRevision: number): FirstCreated | undefined {
    const index = this.#index;
    const { lo, hi, isPoint } = spanOf(query.key, query.rangeEnd);
    if (isPoint || !index.isCurrent(query.revision)) return undefined;
    const id = `${lo.length} ${lo}${query.rangeEnd}`;
    const cached = this.#take(id);
    const liveKeys = index.count(lo, hi, query.revision);
    if (cached === undefined && (liveKeys < KEYS_MIN || liveKeys > ADDED_KEYS_MAX)) {
      return undefined;
    }
    const range = cached ?? new CachedRange(index, lo, hi);
    if (!range.update(completeRevision, liveKeys)) return undefined;
    const first = range.first(order);
    if (liveKeys >= KEYS_MIN) this.#keep(id, range);
    return first;
  }

  #take(id: string): CachedRange | undefined {
    const range = this.#ranges.get(id);
    this.#ranges.delete(id);
    this.#bytes -= range?.bytes ?? 0;
    return range;
  }

  #keep(id: string, range: CachedRange): void {
    this.#ranges.set(id, range);
    this.#bytes += range.bytes;
    for (const oldest of this.#ranges.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.#take(oldest);
    }
  }
}
