/** Limits on a member's queues and work per step; base/limits.ts has those that clients see. */

/**
 * Limit on unanswered proposals. Above it, the client with the most queued proposals gets `too many
 * requests`.
 */
export const PROPOSALS_MAX = 20_000;
/** Bytes of proposals that wait for a batch. Exceeding it has the same effect as PROPOSALS_MAX. */
export const QUEUED_BYTES_MAX = 1024 * 1024 * 1024;
/**
 * Limit on unanswered proposals inside Raft. Above it, only proposals from clients with little load
 * are submitted. A backlog thus stays in the fair queue, which can refuse the client that caused
 * it.
 */
export const SUBMITTED_MAX = 12_000;
/** The limit of one batch of proposals. The rest waits for the next batch. */
export const BATCH_ENTRIES_MAX = 4_096;
export const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/** Entries applied before the event loop runs again: about 2 ms. */
export const APPLY_SLICE_ENTRIES = 256;
/** Expired leases are looked for this often (LE-08: etcd 500 ms). */
export const LEASE_SCAN_INTERVAL_MS = 200;
/** Most lease revocations that one expiry scan proposes. The rest wait for the next scan. */
export const LEASES_EXPIRED_MAX = 1_000;
/** The most leases whose remaining TTL one LeaseCheckpoint entry records. */
export const LEASE_CHECKPOINTS_MAX = 1_000;
/** Units of work in one step of watch event delivery. Elapsed time is checked between steps. */
export const WATCH_STEP_WORK = 125;
/** Steps after which delivery yields to the event loop, even if its time is not used up. */
export const WATCH_STEPS_MAX = 16;
/**
 * Interval of the coarse timer that drives timeouts and progress notifications. It equals the
 * default heartbeat interval, so both timers share one wake-up. It is halved if the heartbeat
 * interval is shorter.
 */
export const TICK_INTERVAL_MS = 100;
/** The round trips to the peers are summarized this often, and when leader or members change. */
export const ROUND_TRIPS_UPDATE_MS = 1_000;
/** How often to check whether a key index checkpoint is due. */
export const CHECKPOINT_CHECK_MS = 5_000;
/** Bytes applied but not yet committed to the store. If exceeded: proposing and applying pause. */
export const OVERLAY_BYTES_MAX = 128 * 1024 * 1024;
/**
 * Bytes of forwarded proposals waiting for a batch. Above this limit, proposals are dropped from
 * the follower that has the most queued.
 */
export const FORWARDED_BYTES_MAX = 64 * 1024 * 1024;
/** A peer whose round trip takes no longer than this counts as being on the local network. */
export const LOCAL_ROUND_TRIP_MS_MAX = 5;
/** Minimum number of round trips before an unanswered request to the leader is presumed lost. */
export const LOST_AFTER_ROUND_TRIPS = 8;
/** An unanswered ReadIndex request is resent after at least this long, as in etcd. */
export const READ_RETRY_MS = 500;
/** ReadIndex rounds in flight: one per millisecond of the round trip, up to this many. */
export const READ_ROUNDS_MAX = 64;
/**
 * Limit on reads waiting for a ReadIndex round. When it is reached, READS_SHED reads from the
 * clients with the most reads fail with `too many requests`.
 */
export const READS_WAITING_MAX = 50_000;
export const READS_SHED = 5_000;
/**
 * While applying a large entry, a member passes health probes only if it has at most this many
 * unapplied entries. With more, the member is catching up, and probes wait like other reads.
 */
export const PROBE_LAG_ENTRIES_MAX = 5_000;
/** Bytes of committed entries handed to the machine and not yet applied. */
export const APPLYING_BYTES_MAX = 8 * 1024 * 1024;
/** Bytes of a leader's log that are not committed yet. If exceeded: proposals wait. */
export const UNCOMMITTED_BYTES_MAX = 256 * 1024 * 1024;
/** Bytes of appends that a follower has not acknowledged. If exceeded: the leader sends no more. */
export const INFLIGHT_BYTES_MAX = 64 * 1024 * 1024;
/** Appends in flight to a distant follower, per millisecond of its round trip. */
export const INFLIGHT_APPENDS_PER_MS = 10;
/** Limit on appends in flight to one follower. They must fit into the queue of a peer stream. */
export const INFLIGHT_APPENDS_MAX = 3_072;
/** Bytes queued for the WAL. If exceeded: a follower drops appends, as if lost in transit. */
export const LOG_WAITING_BYTES_MAX = 2 * INFLIGHT_BYTES_MAX;
/** Limits on pending membership changes and leadership transfers. Further ones are refused. */
export const CHANGES_WAITING_MAX = 1_000;
export const TRANSFERS_WAITING_MAX = 1_000;
/** Unanswered requests that only the leader can serve. If exceeded: `too many requests`. */
export const FORWARDED_REQUESTS_MAX = 50_000;
/** A request that no leader answered is retried after this long (LE-04). */
export const FORWARD_RETRY_MS = 50;
/** At shutdown, pending requests get this long to complete. */
export const CLOSE_WAIT_MS = 2_000;
/** A store that a snapshot has replaced is kept open this long for the reads under way. */
export const OLD_STORE_KEPT_MS = 10_000;
/** Most consecutive runs of the Ready loop before it yields to the event loop. */
export const READY_RUNS_MAX = 4;
/** Entries above this size carry no state digest, since appending the digest copies the entry. */
export const ENTRY_WITH_DIGEST_BYTES_MAX = 64 * 1024;
/**
 * How often a quarantined member repeats its CORRUPT alarm, which makes the leader send it a
 * replacement store.
 */
export const QUARANTINE_REPEAT_MS = 10_000;
/** How long a store received for a repair waits for the local log to reach its applied index. */
export const RESYNC_WAIT_MS = 10_000;
/** The leader waits for its followers' digests at least this long, and for this many heartbeats. */
export const DIGEST_WAIT_MS_MIN = 2_000;
export const DIGEST_WAIT_HEARTBEATS = 4;
/**
 * How many heartbeat intervals a starting member waits for unreachable voters before it votes, with
 * rollback protection set to `detect`.
 */
export const CONTACT_HEARTBEATS = 3;
/** The terms, votes and log indexes seen from peers are persisted within this time. */
export const WATERMARKS_SAVE_MS = 1_000;
/** How often a rolled-back member retries its request for a new ID, and then for promotion. */
export const REPLACE_RETRY_MS = 500;
/** A member that cannot be replaced logs the reason again after this long. */
export const BLOCKED_REPEAT_MS = 10_000;
