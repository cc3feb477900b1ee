/** The end of the log that is not yet known to be durable. */
import { assert } from "#base";
import type { Entry, Snapshot } from "#wire";

/**
 * Entries, and at most one snapshot, that are waiting to become durable.
 *
 * The driver takes new entries (`nextEntries`, `acceptInProgress`), writes them, and reports back
 * (`stableTo`). Until then they are read from here.
 *
 * Layout: `entries[i].index === offset + i`; [offset, inProgressTo) was handed to the driver.
 * Invariant: (1) `offset <= inProgressTo <= offset + entries.length`; (2) storage is authoritative
 *   below `offset`; from there on it may still hold replaced entries.
 */
export class Unstable {
  snapshot: Snapshot | undefined;
  isSnapshotInProgress = false;
  entries: Entry[] = [];
  offset: number;
  inProgressTo: number;

  constructor(offset: number) {
    this.offset = offset;
    this.inProgressTo = offset;
  }

  /** Index of the last unstable entry, or else of the snapshot. Undefined if there is neither. */
  lastIndex(): number | undefined {
    if (this.entries.length > 0) return this.offset + this.entries.length - 1;
    return this.snapshot?.metadata.index;
  }

  term(index: number): number | undefined {
    if (index >= this.offset) return this.entries[index - this.offset]?.term;
    const metadata = this.snapshot?.metadata;
    return metadata !== undefined && metadata.index === index ? metadata.term : undefined;
  }

  get hasNextEntries(): boolean {
    return this.inProgressTo < this.offset + this.entries.length;
  }

  /** Returns a new array of the entries that have not yet been handed out for writing to disk. */
  nextEntries(): Entry[] {
    return this.hasNextEntries ? this.entries.slice(this.inProgressTo - this.offset) : [];
  }

  nextSnapshot(): Snapshot | undefined {
    return this.isSnapshotInProgress ? undefined : this.snapshot;
  }

  /** Records that all entries and the snapshot have been handed out for writing to disk. */
  acceptInProgress(): void {
    this.inProgressTo = this.offset + this.entries.length;
    if (this.snapshot !== undefined) this.isSnapshotInProgress = true;
  }

  /**
   * Marks the entries up to (index, term) as durable. Ignored if the term differs: the written
   * entry has been replaced, and the write of its replacement will be reported later.
   */
  stableTo(index: number, term: number): void {
    if (index < this.offset || this.term(index) !== term) return;
    const count = index + 1 - this.offset;
    this.entries = count === this.entries.length ? [] : this.entries.slice(count);
    this.offset = index + 1;
    if (this.inProgressTo < this.offset) this.inProgressTo = this.offset;
  }

  snapshotStableTo(index: number): void {
    if (this.snapshot?.metadata.index !== index) return;
    this.snapshot = undefined;
    this.isSnapshotInProgress = false;
  }

  /** Replaces the whole log with `snapshot`. */
  restore(snapshot: Snapshot): void {
    this.snapshot = snapshot;
    this.isSnapshotInProgress = false;
    this.entries = [];
    this.offset = snapshot.metadata.index + 1;
    this.inProgressTo = this.offset;
  }

  /**
   * Appends `entries` from array position `from` on, first dropping the entries that they replace.
   */
  append(entries: readonly Entry[], from: number): void {
    const first = (entries[from] as Entry).index;
    assert(first <= this.offset + this.entries.length, "unstable log: append leaves a gap");
    if (first <= this.offset) {
      // Drop all unstable entries. The new entries may replace durable entries too, which storage
      // truncates when it writes the new entries.
      this.entries = [];
      this.offset = first;
      this.inProgressTo = first;
    } else if (first < this.offset + this.entries.length) {
      this.entries = this.entries.slice(0, first - this.offset);
      if (this.inProgressTo > first) this.inProgressTo = first;
    }
    for (let at = from; at < entries.length; at += 1) this.entries.push(entries[at] as Entry);
  }
}
