/** Limits of the client library, each with what happens when it is reached. */

/** Default timeout of a unary call. If exceeded: DEADLINE_EXCEEDED. */
export const TIMEOUT_MS_DEFAULT = 10_000;
/** Limit on connecting, up to the server's HTTP/2 SETTINGS. If exceeded: the attempt fails. */
export const CONNECT_TIMEOUT_MS_DEFAULT = 5_000;
/** Reconnect backoff: starts at the minimum and doubles with each failure, up to the maximum. */
export const RECONNECT_MS_MIN = 50;
export const RECONNECT_MS_MAX = 2_000;
/** A connection that is lost sooner than this counts as a failed attempt. */
export const STABLE_MS = 1_000;
/** Random variation of backoff delays, as a fraction, so that clients do not retry in step. */
export const JITTER = 0.2;
/** After an endpoint fails to serve a call, other endpoints are preferred for this long. */
export const SUSPECT_MS = 3_000;
/** An endpoint that leaves its pending calls unanswered for this long is avoided. */
export const SILENT_MS = 1_000;
/**
 * An endpoint is far if its round-trip time exceeds NEAR_FACTOR times the shortest round-trip time,
 * plus NEAR_MARGIN_MS. The margin is larger than the delay that load adds on a local network.
 */
export const NEAR_FACTOR = 1.5;
export const NEAR_MARGIN_MS = 10;
/**
 * An endpoint's round-trip time is the minimum of its last ROUND_TRIPS_KEPT samples. It is not
 * classified as far until it has ROUND_TRIPS_MIN samples.
 */
export const ROUND_TRIPS_KEPT = 6;
export const ROUND_TRIPS_MIN = 3;
/**
 * How often the client probes an endpoint's latency and health. The minimum interval applies to a
 * new or unhealthy endpoint, and the maximum to all others.
 */
export const PROBE_MS_MIN = 1_000;
export const PROBE_MS_MAX = 10_000;
/**
 * Timeout of a request that probes an endpoint's latency and health. If exceeded: the endpoint is
 * not preferred until a later probe succeeds.
 */
export const PROBE_TIMEOUT_MS = 3_000;
/** Attempts per call. If exceeded: the call fails with its last error. */
export const ATTEMPTS_MAX = 100;
/** How often a call logs in again after its token is refused. If exceeded: the call fails. */
export const LOGINS_MAX = 2;
/** Backoff between rounds of attempts over all endpoints, doubling from minimum to maximum. */
export const RETRY_MS_MIN = 25;
export const RETRY_MS_MAX = 1_000;
/**
 * How long a call may wait for a request rate quota, even if its timeout is longer. If exceeded:
 * the call fails with the quota's error.
 */
export const QUOTA_WAIT_MS_MAX = 300_000;
/**
 * How many times a call tries all endpoints to find a member that has a leader. If exceeded: the
 * call is sent to any member.
 */
export const LEADER_SEARCH_ROUNDS_MAX = 4;
/**
 * Bytes of unanswered requests on one connection. If exceeded: further calls wait in order, within
 * their timeouts, unless their requests are small.
 */
export const SEND_BYTES_IN_FLIGHT_MAX = 32 * 1024 * 1024;
export const SEND_BYTES_SMALL = 1024;
/**
 * Calls in one queue: waiting for a connection, for their turn to send, or for the client's earlier
 * `kv.update` calls. If exceeded: RESOURCE_EXHAUSTED.
 */
export const WAITING_CALLS_MAX = 100_000;
/**
 * Connections for calls that name an unconfigured endpoint. If exceeded: the least recently used is
 * closed, and calls that wait for it get RESOURCE_EXHAUSTED.
 */
export const EXTRA_ENDPOINTS_MAX = 64;
/** Unread messages buffered per stream. If exceeded: flow control pauses the server. */
export const STREAM_MESSAGES_MAX = 16;
/** Default maximum request size, the same as in etcd's clients. */
export const SEND_BYTES_MAX_DEFAULT = 2 * 1024 * 1024;
export const RECEIVE_BYTES_MAX_DEFAULT = 0x7fff_ffff;
/**
 * How long a server with open calls may be silent before it is pinged. This time plus the ping
 * timeout is less than TIMEOUT_MS_DEFAULT, so a read can still be retried elsewhere. Servers allow
 * one ping per 5 s.
 */
export const KEEPALIVE_TIME_MS_DEFAULT = 6_000;
export const KEEPALIVE_TIMEOUT_MS_DEFAULT = 3_000;
/** Sent to servers as `client-api-version` (FR-22). */
export const CLIENT_API_VERSION = "3.7";
/**
 * Unread events buffered per watch. If exceeded: the watch is cancelled on the server, and resumes
 * where it stopped once the reader has emptied the queue.
 */
export const WATCH_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
export const WATCH_QUEUE_BATCHES_MAX = 256;
/**
 * Bytes buffered of a fragmented watch response. If exceeded: the complete revisions received so
 * far are delivered without waiting for the last fragment.
 */
export const WATCH_FRAGMENTS_BYTES_MAX = 8 * 1024 * 1024;
/**
 * How often leases are checked for renewal. A lease with a short TTL is checked more often: at
 * least LEASE_TICKS_MIN times per TTL.
 */
export const LEASE_TICK_MS = 250;
export const LEASE_TICKS_MIN = 8;
/** Default TTL of a session's lease, the same as in etcd's clients. */
export const SESSION_TTL_SECONDS_DEFAULT = 60;
/**
 * A newly created cluster has no incarnation ID yet, so a watch stream polls for it. These are the
 * maximum number of polls and the interval between them.
 */
export const INCARNATION_POLLS_MAX = 60;
export const INCARNATION_POLL_MS = 250;
/** Backoff of an update after a conflict, doubling from minimum to maximum. */
export const CONFLICT_MS_MIN = 2;
export const CONFLICT_MS_MAX = 100;
/** Increments merged into one transaction. If exceeded: the rest wait for the next transaction. */
export const INCREMENTS_MERGED_MAX = 100_000;
/** Default TTL of the lease behind `withLock`, `lead` and `register`. */
export const HOLD_TTL_SECONDS_DEFAULT = 15;
/**
 * Leases are checked periodically (see LEASE_TICK_MS). A lock is treated as lost when its lease has
 * only this many check intervals left: one until the next check, and one as a safety margin.
 */
export const HOLD_MARGIN_TICKS = 2;
/** How long a call waits for an unneeded lease to be revoked. If exceeded: it returns anyway. */
export const CLEANUP_MS_MAX = 2_000;
/**
 * A put with a TTL revokes the key's previous lease, and retries that for this long. If exceeded:
 * the lease is left to expire.
 */
export const REVOKE_RETRY_MS_MAX = 300_000;
/**
 * How long a wait that was aborted or has timed out takes to leave its queue. If exceeded: the call
 * rejects, and the client leaves the queue later.
 */
export const LEAVE_MS_MAX = 500;
/** Keys in one page of `kv.pages`, and of a live map's listing. */
export const PAGE_KEYS_DEFAULT = 1_000;
/** How often the client checks whether a watch that resumed has caught up. */
export const CATCH_UP_POLL_MS = 250;
/** A watch on etcd has caught up once this many of those checks in a row found no new event. */
export const CATCH_UP_QUIET_POLLS = 4;
/** How long a new live map waits for its watch. If exceeded: the map is stale until it comes. */
export const FIRST_WATCH_MS_MAX = 1_000;
/**
 * Lock keys that are watched in case a timed-out request creates them late (sweeper.ts). If
 * exceeded: the oldest is no longer watched.
 */
export const SWEEPERS_MAX = 100;
