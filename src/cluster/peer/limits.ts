/** The limits of the peer transport, each with what happens when it is reached. */

/**
 * The most messages queued for one stream (PE-36). Further messages are dropped, and the peer is
 * reported as unreachable.
 */
export const STREAM_QUEUE_MESSAGES_MAX = 4096;
/**
 * The most bytes queued for one stream. Further messages are dropped, and the peer is reported as
 * unreachable.
 */
export const STREAM_QUEUE_BYTES_MAX = 64 * 1024 * 1024;
/** Frames of one event-loop iteration are batched; a batch of this size is flushed at once. */
export const FLUSH_BYTES = 64 * 1024;
/**
 * Largest single write. A socket reports progress only when a whole write completes, so larger
 * batches are split in order to tell a slow connection from a stalled one.
 */
export const WRITE_BYTES_MAX = 256 * 1024;
/** A stream yields to the event loop after it has sent this many queued bytes. */
export const YIELD_BYTES = 1024 * 1024;
/** Concurrent message POSTs to one member (PE-36). */
export const PIPELINE_WORKERS = 4;
/**
 * The most messages waiting to be POSTed to one peer. Further messages are dropped, and the peer is
 * reported as unreachable.
 */
export const PIPELINE_QUEUE_MAX = 64;
export const PIPELINE_BYTES_MAX = STREAM_QUEUE_BYTES_MAX;

/**
 * Size limit of one message, or of all entries in one append frame (PE-31). A stream that exceeds
 * it is closed.
 */
export const FRAME_BYTES_MAX = 512 * 1024 * 1024;
/**
 * The most entries in one append frame. A stream that exceeds the limit is closed. A normal append
 * of 1 MiB cannot hold this many entries.
 */
export const FRAME_ENTRIES_MAX = 1024 * 1024;
/**
 * The most bytes allocated in advance for a frame, whatever length the peer declares. Beyond this
 * size, the buffer grows only as data arrives.
 */
export const TRUSTED_BYTES = 1024 * 1024;
/** Size limit of the Raft message before a snapshot file (PE-04). Larger ones get HTTP 400. */
export const SNAPSHOT_MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
/** Body size limit of lease requests (PE-09) and other small RPCs. Larger ones get HTTP 400. */
export const FORWARDED_BYTES_MAX = 64 * 1024;
export const ANSWER_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Size limit of a response that lists all keys of a lease (PE-10). A larger response makes the
 * request fail.
 */
export const LEASE_ANSWER_BYTES_MAX = 512 * 1024 * 1024;

/**
 * A stream that is idle for this long is closed (PE-34). To keep a stream open, its sender writes
 * three link heartbeats in this time.
 */
export const READ_TIMEOUT_MS = 5_000;
export const WRITE_TIMEOUT_MS = 5_000;
/**
 * A stream is replaced after this many consecutive TCP retransmission timeouts. That takes 0.6 s on
 * a local network, and longer with a higher round-trip time.
 */
export const RETRANSMISSIONS_MAX = 2;
/** The timeout for connecting to a peer is this value plus one election timeout (PE-35). */
export const DIAL_TIMEOUT_MS = 1_000;
/** Minimum interval between dials of one stream (PE-35). */
export const REDIAL_MS = 100;
/**
 * After a connection reset, the peer is dialed again once after this short delay. The reset may
 * mean that the peer is exiting, which a refused connection then confirms quickly.
 */
export const REDIAL_AFTER_RESET_MS = 10;
/** Redial interval after a peer has reported that this member was removed. */
export const REDIAL_REMOVED_MS = 1_000;
export const PROBE_PERIOD_MS = 4_000;
/** The round-trip time to a peer is the shortest of this many probes. */
export const ROUND_TRIP_PROBES = 15;
/** A warning is logged if a peer's clock differs from ours by more than this (PE-05). */
export const CLOCK_DIFFERENCE_SECONDS_MAX = 1;

/**
 * Limit on consecutive attempts to send a snapshot that make no progress. Each attempt resumes
 * where the previous one was interrupted.
 */
export const SNAPSHOT_ATTEMPTS_MAX = 5;
export const SNAPSHOT_RETRY_MS = 250;
/** Idle timeout of a snapshot transfer, at both sender and receiver. */
export const SNAPSHOT_SILENCE_MS = 30_000;
/**
 * How long the sender waits for a response while the receiver installs a snapshot. The wait is
 * longer for a large snapshot.
 */
export const SNAPSHOT_KEEP_MS = 5 * 60_000;

/** Limit on remotes: senders outside the local member list that advertised their peer URLs. */
export const REMOTES_MAX = 64;
/** Time allowed for sending queued messages when the transport closes. */
export const CLOSE_MS = 200;
/** The timeout of a peer RPC is this plus two election timeouts, like etcd's request timeout. */
export const REQUEST_TIMEOUT_BASE_MS = 5_000;
/**
 * The most concurrent RPCs to one peer, each on a separate connection. Further RPCs wait, because
 * the peer accepts a limited number of connections and Raft needs some of them.
 */
export const FORWARDED_CONCURRENCY = 8;
/**
 * Upper limit on concurrent RPCs to a distant peer, which is allowed one concurrent RPC for each
 * millisecond of round-trip time.
 */
export const FORWARDED_CONCURRENCY_MAX = 32;
/** Timeout of a HashKV request, which reads the whole store. */
export const HASH_MS = 60_000;
