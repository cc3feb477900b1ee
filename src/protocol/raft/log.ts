/** A node's log: the durable entries (storage), followed by those not yet durable (unstable). */
import { assert } from "#base";
import { type Entry, sizeEntry, type Snapshot } from "#wire";
import type { Storage } from "./storage.ts";
import { Unstable } from "./unstable.ts";

/**
 * The result of reading the log: the entries, "compacted" if they have been discarded, or "pending"
 * if they are still being loaded. See `Storage.entries`.
 */
export type LogEntries = Entry[] | "compacted" | "pending";

const NO_ENTRIES: Entry[] = [];

/** The entries' encoded size, which counts against the limits on sending and applying. */
export function encodedBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let at = 0; at < entries.length; at += 1) bytes += sizeEntry(entries[at] as Entry);
  return bytes;
}

/**
 * The total size of the entries' data, which counts against the limit on uncommitted entries. Empty
 * entries count as 0, so they always fit.
 */
export function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let at = 0; at < entries.length; at += 1) bytes += (entries[at] as Entry).data.length;
  return bytes;
}

/**
 * The log, how far it is committed, handed out for applying, and applied.
 *
 * Invariant: (1) `applied <= applying <= committed <= lastIndex`; (2) `committed` never decreases
 *            (leader completeness, thesis 3.6.3).
 * Source:    thesis 3.5, 3.6; overlapping writes and applying, thesis 10.2.1.
 */
export class RaftLog {
  committed: number;
  applying: number;
  applied: number;
  readonly unstable: Unstable;
  readonly #storage: Storage;
  readonly #applyingBytesMax: number;
  /** Encoded size of the entries being applied, those in (applied, applying]. */
  #applyingBytes = 0;
  #isApplyingPaused = false;

  constructor(storage: Storage, applyingBytesMax: number) {
    this.#storage = storage;
    this.#applyingBytesMax = applyingBytesMax;
    this.unstable = new Unstable(storage.lastIndex() + 1);
    this.committed = storage.firstIndex() - 1;
    this.applying = this.committed;
    this.applied = this.committed;
  }

  firstIndex(): number {
    const snapshot = this.unstable.snapshot;
    return snapshot === undefined ? this.#storage.firstIndex() : snapshot.metadata.index + 1;
  }

  lastIndex(): number {
    return this.unstable.lastIndex() ?? this.#storage.lastIndex();
  }

  lastTerm(): number {
    const term = this.term(this.lastIndex());
    assert(term !== undefined, "raft log: the term of the last entry must be known");
    return term;
  }

  /** The term of the entry at `index`; undefined outside [firstIndex - 1, lastIndex]. */
  term(index: number): number | undefined {
    const term = this.unstable.term(index);
    if (term !== undefined) return term;
    if (index + 1 < this.firstIndex() || index > this.lastIndex()) return undefined;
    return this.#storage.term(index);
  }

  matchesTerm(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Whether a log that ends at (index, term) is at least as up to date as ours (thesis 3.6.1). */
  isUpToDate(index: number, term: number): boolean {
    const ownTerm = this.lastTerm();
    return term > ownTerm || (term === ownTerm && index >= this.lastIndex());
  }

  /**
   * Appends `entries` after (prevIndex, prevTerm), and commits up to `leaderCommit` but not past
   * them. Existing entries are kept, so a delayed message cannot truncate later ones.
   *
   * Returns the index of the last of `entries`, or undefined if the log lacks the previous entry.
   */
  tryAppend(
    prevIndex: number,
    prevTerm: number,
    entries: readonly Entry[],
    leaderCommit: number,
  ): number | undefined {
    if (!this.matchesTerm(prevIndex, prevTerm)) return undefined;
    const lastNewIndex = prevIndex + entries.length;
    const from = this.#firstNew(entries);
    if (from < entries.length) {
      const { index } = entries[from] as Entry;
      assert(index > this.committed, "raft log: committed entries must not be replaced");
      this.unstable.append(entries, from);
    }
    this.commitTo(Math.min(leaderCommit, lastNewIndex));
    return lastNewIndex;
  }

  /** The position of the first of `entries` that the log lacks, or `entries.length` if none. */
  #firstNew(entries: readonly Entry[]): number {
    let at = 0;
    while (at < entries.length) {
      const entry = entries[at] as Entry;
      if (!this.matchesTerm(entry.index, entry.term)) return at;
      at += 1;
    }
    return at;
  }

  /** Appends a leader's own entries, whose indexes and terms are already set. */
  append(entries: readonly Entry[]): void {
    assert(
      entries.length === 0 || (entries[0] as Entry).index > this.committed,
      "raft log: append below the commit index",
    );
    if (entries.length > 0) this.unstable.append(entries, 0);
  }

  /**
   * Finds the last index at which this log could match a peer's log that has `term` at `index`.
   * That is the highest index <= `index` whose term is <= `term`. Returns the index and its term,
   * which is 0 if the entry has been compacted.
   */
  findConflict(index: number, term: number): { readonly index: number; readonly term: number } {
    for (let at = index; at > 0; at -= 1) {
      const own = this.term(at);
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  commitTo(index: number): void {
    if (index <= this.committed) return;
    assert(index <= this.lastIndex(), "raft log: the commit index must be within the log");
    this.committed = index;
  }

  /**
   * Commits `index` if its entry has `term`. A leader counts replicas only for entries of its own
   * term; earlier ones commit with them (thesis 3.6.2). Returns whether the commit index advanced.
   */
  tryCommit(index: number, term: number): boolean {
    if (index <= this.committed || !this.matchesTerm(index, term)) return false;
    this.commitTo(index);
    return true;
  }

  /** Replaces the log with `snapshot`. */
  restore(snapshot: Snapshot): void {
    this.committed = snapshot.metadata.index;
    this.unstable.restore(snapshot);
  }

  /** Returns the entries from index `lo` on, up to about `bytesMax` bytes. */
  entriesFrom(lo: number, bytesMax: number): LogEntries {
    return this.slice(lo, this.lastIndex() + 1, bytesMax);
  }

  /**
   * Returns the entries in [lo, hi), up to `bytesMax` encoded bytes. The first entry is included
   * whatever its size. The caller owns the returned array.
   */
  slice(lo: number, hi: number, bytesMax: number): LogEntries {
    if (lo < this.firstIndex()) return "compacted";
    if (lo >= hi) return NO_ENTRIES.slice();
    assert(hi <= this.lastIndex() + 1, "raft log: slice beyond the log");
    const offset = this.unstable.offset;
    if (lo >= offset) return this.#unstableSlice(lo, hi, bytesMax, 0);
    const durableEnd = Math.min(hi, offset);
    const durable = this.#storage.entries(lo, durableEnd, bytesMax);
    if (typeof durable === "string" || hi <= offset) return durable;
    if (durable.length < durableEnd - lo) return durable;
    const bytes = encodedBytes(durable);
    if (bytes >= bytesMax) return durable;
    const rest = this.#unstableSlice(offset, hi, bytesMax, bytes);
    return rest.length === 0 ? durable : durable.concat(rest);
  }

  /**
   * Like `slice`, for entries that are not yet durable. `taken` is the bytes that the caller has
   * already collected. If it is 0, the first entry is included whatever its size.
   */
  #unstableSlice(lo: number, hi: number, bytesMax: number, taken: number): Entry[] {
    const { entries, offset } = this.unstable;
    const from = lo - offset;
    const end = hi - offset;
    let bytes = taken;
    let at = from;
    for (; at < end; at += 1) {
      bytes += sizeEntry(entries[at] as Entry);
      if (bytes > bytesMax && (taken > 0 || at > from)) break;
    }
    return entries.slice(from, at);
  }

  /** The snapshot for a follower that is too far behind; undefined while there is none. */
  snapshot(): Snapshot | undefined {
    const snapshot = this.unstable.snapshot ?? this.#storage.snapshot();
    return snapshot === undefined || snapshot.metadata.index === 0 ? undefined : snapshot;
  }

  /**
   * The last index that may be applied. This is the commit index, but unless `allowUnstable` is
   * set, it is limited to the entries that are durable on this member.
   */
  #maxAppliable(allowUnstable: boolean): number {
    return allowUnstable ? this.committed : Math.min(this.committed, this.unstable.offset - 1);
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    // No entries are applied while a snapshot is waiting to be restored.
    if (this.#isApplyingPaused || this.unstable.snapshot !== undefined) return false;
    return this.applying < this.#maxAppliable(allowUnstable);
  }

  /** The next committed entries to apply, within the limit on bytes being applied. */
  nextCommitted(allowUnstable: boolean): Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return [];
    const bytesMax = this.#applyingBytesMax - this.#applyingBytes;
    const hi = this.#maxAppliable(allowUnstable) + 1;
    const entries = this.slice(this.applying + 1, hi, bytesMax);
    assert(typeof entries !== "string", "raft log: storage must keep unapplied entries");
    return entries;
  }

  /** Records that entries up to `index`, of total size `bytes`, were handed out for applying. */
  acceptApplying(index: number, bytes: number, allowUnstable: boolean): void {
    assert(index <= this.committed, "raft log: only committed entries may be applied");
    this.applying = index;
    this.#applyingBytes += bytes;
    // If the byte limit cut this batch short, pause until entries are applied, to avoid tiny
    // batches.
    this.#isApplyingPaused =
      this.#applyingBytes >= this.#applyingBytesMax || index < this.#maxAppliable(allowUnstable);
  }

  appliedTo(index: number, bytes: number): void {
    assert(index <= this.committed, "raft log: applied beyond the commit index");
    assert(index >= this.applied, "raft log: the applied index must not decrease");
    this.applied = index;
    if (this.applying < index) this.applying = index;
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#isApplyingPaused = this.#applyingBytes >= this.#applyingBytesMax;
  }
}
