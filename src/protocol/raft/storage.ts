/** The interface through which a node reads the durable part of its log. */
import type { ConfState, Entry, HardState, Snapshot } from "#wire";

/**
 * Read access to the durable log. It is synchronous, because steps must not interleave.
 *
 * The log is the entries in [firstIndex, lastIndex]. A snapshot covers earlier ones, and the term
 * of its last entry stays available. An implementation may keep only the tail in memory, and return
 * `pending` for entries that it must load from disk.
 *
 * Invariant: what was appended stays readable by `entries` without `pending` until it is applied.
 * Errors: none thrown; a storage that cannot read must stop the member, not the step.
 */
export interface Storage {
  /** What was saved when the node last ran; read once, at the start. */
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };
  /**
   * Entries of [lo, hi) in order, at least one, and no more than `bytesMax` (sizeEntry) after the
   * first. `compacted` = `lo` is below firstIndex. `pending` = not in memory; being fetched: the
   * node asks again when it next hears from the follower that needs them.
   * Owns: the array is the caller's, the entries are shared and never changed.
   */
  entries(lo: number, hi: number, bytesMax: number): Entry[] | "compacted" | "pending";
  /** Term of an entry of [firstIndex - 1, lastIndex]; undefined outside of it. */
  term(index: number): number | undefined;
  /** Index of the first entry that `entries` may return; one past the snapshot's. */
  firstIndex(): number;
  lastIndex(): number;
  /**
   * A snapshot to send, or undefined if none is available yet; the node retries later. It should be
   * of the latest applied state, because a member ignores one whose configuration excludes it.
   */
  snapshot(): Snapshot | undefined;
}
