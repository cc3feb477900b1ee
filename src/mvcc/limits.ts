/** Bytes of records that one `changesFrom` returns beyond a whole revision. */
export const CHANGES_BYTES_MAX = 4 * 1024 * 1024;
/** Changes of one revision that are held as a list. Beyond: watchers read them in slices. */
export const LISTED_CHANGES_MAX = 5_000;
/** Keys of a lease that are sorted when a client asks for them. Beyond: in no order, as in etcd. */
export const SORTED_LEASE_KEYS_MAX = 10_000;
/** Rows that restore, hash and checkpoint take before they let the loop turn. */
export const SLICE_ROWS = 500;
/** Keys visited, or revisions sorted, for one record in a compaction step: they cost less. */
export const STEPS_PER_RECORD = 4;
/**
 * Compaction steps for which readers of what is to go are waited for: ten seconds at the usual rest
 * between steps. Beyond: they are told that it is compacted.
 */
export const READERS_STEPS_MAX = 1_000;
/** Keys whose next change is looked for, for one watch that starts in the past. */
export const NEXT_CHANGE_KEYS = 64;
/** Keys of the index that are visited before the loop turns. */
export const SLICE_KEYS = 5_000;
/** Records since the last checkpoint below which no new one is due. */
export const CHECKPOINT_RECORDS = 100_000;
/**
 * A checkpoint is due when such records reach this share of the indexed revisions. It bounds what a
 * start reads after a crash, and a put pays for writing ten revisions of the index.
 */
export const CHECKPOINT_REVISIONS_SHARE = 0.1;
/** Or this share of the keys, which comes first in a store with a long history. */
export const CHECKPOINT_KEYS_SHARE = 0.5;
/**
 * Revisions that a checkpoint writes for each new record before it rests. Without this pace, heavy
 * writes would leave it far out of date by the time it is complete.
 */
export const CHECKPOINT_PACE = 20;
/** Of the free room on the disk, what a checkpoint may take. Beyond: none is written. */
export const CHECKPOINT_ROOM_SHARE = 0.5;
/**
 * Of the keys, what makes one due at an orderly stop, or for a member that joins: to read a record
 * takes as long as to write ten keys (docs/design/replication.md).
 */
export const CHECKPOINT_LAST_SHARE = 0.1;
