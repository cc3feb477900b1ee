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
 * Errors: none thrown; a storage that cannot read must stop the member instead.
 */
export interface Storage {
  /** Returns the saved term, vote, commit index and membership. Called once, at startup. */
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };
  /**
   * Returns the entries in [lo, hi): at least one, and more only while they fit in `bytesMax`.
   * Returns "compacted" if `lo` is below firstIndex, and "pending" while they are loaded from disk:
   * the node then asks again when it next hears from the follower that needs them. The caller owns
   * the array. The entries are shared and never changed.
   */
  entries(lo: number, hi: number, bytesMax: number): Entry[] | "compacted" | "pending";
  /** Term of an entry of [firstIndex - 1, lastIndex]; undefined outside of it. */
  term(index: number): number | undefined;
  /** Index of the first entry that `entries` may return: the snapshot's index plus one. */
  firstIndex(): number;
  lastIndex(): number;
  /**
   * Returns a snapshot to send, or undefined if none is available yet; the node retries later. The
   * snapshot should hold the latest applied state, because a new member ignores a snapshot whose
   * configuration does not include that member.
   */
  snapshot(): Snapshot | undefined;
}
