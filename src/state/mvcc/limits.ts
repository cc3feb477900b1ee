/** `changesFrom` stops at the first revision boundary after this many record bytes. */
export const CHANGES_BYTES_MAX = 4 * 1024 * 1024;
/** Maximum changes of one revision held in memory. Watchers read larger revisions in slices. */
export const LISTED_CHANGES_MAX = 5_000;
/**
 * Maximum bytes of one revision's deleted keys held in memory. Request size does not bound them.
 */
export const LISTED_KEY_BYTES_MAX = 4 * 1024 * 1024;
/** A lease's keys are returned sorted up to this count, and otherwise unordered, as in etcd. */
export const SORTED_LEASE_KEYS_MAX = 10_000;
/** A compaction step may visit this many keys or revisions for the cost of deleting one record. */
export const STEPS_PER_RECORD = 4;
/**
 * Steps that a compaction waits for readers of the revisions it removes: about ten seconds at the
 * usual pause between steps. After that the readers get "compacted".
 */
export const READERS_STEPS_MAX = 1_000;
/** Maximum keys examined to find the next change for a watch that starts in the past. */
export const NEXT_CHANGE_KEYS = 64;
/** Index keys visited before yielding to the event loop. */
export const SLICE_KEYS = 5_000;
/** Minimum number of records written between two checkpoints of the key index. */
export const CHECKPOINT_RECORDS = 100_000;
/** For checkpoints, this many bytes of values cost as much to replay as one more record. */
export const CHECKPOINT_RECORD_BYTES = 4_096;
/**
 * A checkpoint is due when the records written since the last one reach this share of the indexed
 * revisions. This bounds the replay after a crash, at a cost of ten revisions written per put.
 */
export const CHECKPOINT_REVISIONS_SHARE = 0.1;
/** A checkpoint is also due when the new records reach this share of the number of keys. */
export const CHECKPOINT_KEYS_SHARE = 0.5;
/**
 * Revisions that a running index checkpoint must save, per record written meanwhile, before it may
 * pause. Otherwise heavy writes would leave it far out of date by the time it is complete.
 */
export const CHECKPOINT_PACE = 20;
/** Share of the free disk space that a checkpoint may use. A larger one is abandoned. */
export const CHECKPOINT_SPACE_SHARE = 0.5;
/**
 * Before a shutdown or transfer, save the key index if new records exceed this share of the keys:
 * replaying a record takes as long as saving ten keys (docs/internals/replication.md).
 */
export const CHECKPOINT_LAST_SHARE = 0.1;

/** One step of a range skips at most this many keys that do not exist at its revision. */
export const SKIPPED_KEYS_MAX = 8_192;
