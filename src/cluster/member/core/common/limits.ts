/** Limits on a member's queues and work per step; base/limits.ts has those that clients see. */

/**
 * Limit on unanswered proposals. Above it, the client with the most queued proposals gets `too many
 * requests`.
 */
export const PROPOSALS_MAX = 20_000;
/**
 * Limit on the bytes of proposals that wait for a batch. Above it, the client with the most queued
 * gets `too many requests`.
 */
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
/** The most entries that are applied before yielding to the event loop. They take about 2 ms. */
export const APPLY_SLICE_ENTRIES = 256;
/** How often the leader looks for expired leases (LE-08). etcd uses 500 ms. */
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
/**
 * How often the summary of round-trip times to the peers is recomputed. It is also recomputed when
 * the leader or the membership changes.
 */
export const ROUND_TRIPS_UPDATE_MS = 1_000;
/** How often to check whether a key index checkpoint is due. */
export const CHECKPOINT_CHECK_MS = 5_000;
/**
 * Limit on bytes that are applied but not yet committed to the store. Above it, proposing and
 * applying pause.
 */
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
/**
 * The most ReadIndex rounds in flight. Below this limit, a member allows one round for each
 * millisecond of network round-trip time.
 */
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
/**
 * Limit on the bytes of committed entries that Raft has handed over, but that are not applied yet.
 */
export const APPLYING_BYTES_MAX = 8 * 1024 * 1024;
/** Limit on the uncommitted bytes in a leader's log. Above it, new proposals wait. */
export const UNCOMMITTED_BYTES_MAX = 256 * 1024 * 1024;
/**
 * Limit on the bytes of appends that a follower has not acknowledged. Above it, the leader stops
 * sending entries to that follower.
 */
export const INFLIGHT_BYTES_MAX = 64 * 1024 * 1024;
/**
 * How many appends may be in flight to a distant follower, for each millisecond of round-trip time.
 */
export const INFLIGHT_APPENDS_PER_MS = 10;
/** Limit on appends in flight to one follower. They must fit into the queue of a peer stream. */
export const INFLIGHT_APPENDS_MAX = 3_072;
/**
 * Limit on the bytes queued for the WAL. Above it, a follower drops incoming appends, as if the
 * network had lost them.
 */
export const LOG_WAITING_BYTES_MAX = 2 * INFLIGHT_BYTES_MAX;
/** Limits on pending membership changes and leadership transfers. Further ones are refused. */
export const CHANGES_WAITING_MAX = 1_000;
export const TRANSFERS_WAITING_MAX = 1_000;
/**
 * Limit on unanswered requests that only the leader can serve. Further requests fail with `too many
 * requests`.
 */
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
/** The leader waits for its followers' state digests for the longer of these two times. */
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
/**
 * How often a lasting problem is logged again, such as the reason why a rolled-back member cannot
 * be replaced.
 */
export const BLOCKED_REPEAT_MS = 10_000;
