/** `changesFrom` stops at the first revision boundary after this many record bytes. */
export const CHANGES_BYTES_MAX = 4 * 1024 * 1024;
/** Maximum changes of one revision held in memory. Watchers read larger revisions in slices. */
export const LISTED_CHANGES_MAX = 5_000;
/**
 * The most bytes of deleted keys that are held in memory for one revision. The request size limit
 * does not bound this, because a small request can delete many keys.
 */
export const LISTED_KEY_BYTES_MAX = 4 * 1024 * 1024;
/** A lease's keys are returned sorted up to this count, and otherwise unordered, as in etcd. */
export const SORTED_LEASE_KEYS_MAX = 10_000;
/** A compaction step may visit this many keys or revisions for the cost of deleting one record. */
export const STEPS_PER_RECORD = 4;
/**
 * The most steps that a compaction waits for readers of the revisions that it removes. This is
 * about ten seconds at the usual pause between steps. The readers then get "compacted".
 */
export const READERS_STEPS_MAX = 1_000;
/** Maximum keys examined to find the next change for a watch that starts in the past. */
export const NEXT_CHANGE_KEYS = 64;
/** Index keys visited before yielding to the event loop. */
export const SLICE_KEYS = 5_000;
/** Minimum number of records written between two checkpoints of the key index. */
export const CHECKPOINT_RECORDS = 100_000;
/**
 * When deciding whether to save the key index, this many bytes of written values count as one more
 * record, because they take as long to replay at startup.
 */
export const CHECKPOINT_RECORD_BYTES = 4_096;
/**
 * A checkpoint is due when the number of records written since the last checkpoint reaches this
 * fraction of the revisions in the key index. This bounds the replay after a crash. The cost is
 * that checkpoints write ten revisions for each put.
 */
export const CHECKPOINT_REVISIONS_SHARE = 0.1;
/**
 * The key index is also saved when the number of records written since its last checkpoint reaches
 * this fraction of the number of keys.
 */
export const CHECKPOINT_KEYS_SHARE = 0.5;
/**
 * For each record written to the store during an index checkpoint, the checkpoint must save this
 * many revisions before it may pause. Otherwise, under heavy writes, it would be far out of date
 * when it completes.
 */
export const CHECKPOINT_PACE = 20;
/** Share of the free disk space that a checkpoint may use. A larger one is abandoned. */
export const CHECKPOINT_SPACE_SHARE = 0.5;
/**
 * Before the store is closed or sent to another member, the key index is saved if the records
 * written since its last checkpoint exceed this fraction of the keys. Replaying one record takes as
 * long as saving ten keys (docs/internals/replication.md).
 */
export const CHECKPOINT_LAST_SHARE = 0.1;

/** One step of a range skips at most this many keys that do not exist at its revision. */
export const SKIPPED_KEYS_MAX = 8_192;
