/** Divides a memory limit among a member's state, queues and buffers. */

const MIB = 1024 * 1024;
/** The smallest limit that leaves space for the runtime and for every buffer's minimum. */
export const MEMORY_LIMIT_BYTES_MIN = 256 * MIB;
/**
 * Memory reserved for Node.js, its threads and an ordinary load. It is subtracted from the limit
 * before the `state` budget is computed.
 */
const RUNTIME_BYTES = 192 * MIB;

/**
 * Memory budgets, in bytes. Each component is bounded by its budget or by its built-in maximum,
 * whichever is less. The budgets add up to more than `limit`, because the buffers are seldom all
 * full at once. If total memory use does approach `limit`, memory-guard.ts steps in.
 */
export interface MemoryBudgets {
  readonly limit: number;
  /** The measured memory use at which the member reclaims memory, and then refuses requests. */
  readonly high: number;
  /**
   * The budget for the key index, leases and v2 keys, which cannot be evicted. An equal amount is
   * left free for the tombstones of a large delete, or for the index of an incoming snapshot.
   */
  readonly state: number;
  /** The V8 heap available to leases, and to the key-value pairs of one response. */
  readonly heap: number;
  /** The budget for a transaction or delete response, which is built in memory and copied twice. */
  readonly response: number;
  /** The budget for the events of one revision, if a watch needs them in one response. */
  readonly watchResponse: number;
  /** The budget for each of: waiting requests, proposals in Raft, and appends to one follower. */
  readonly queue: number;
  /**
   * The budget for each of: pending writes, forwarded writes, uncommitted entries, and entries
   * queued for the WAL.
   */
  readonly writes: number;
  /** The budget for applied changes not yet committed to the store. A commit copies them again. */
  readonly overlay: number;
  /** The budget for log entries waiting to be applied. */
  readonly log: number;
  /**
   * The budget for each of: cached log entries, the three watch event buffers, v2 events, and the
   * WAL backup being written.
   */
  readonly cache: number;
  /** The budget for records prefetched for large reads. */
  readonly prefetch: number;
  /**
   * The budget for all client connections together. Their watches, streams and waiting calls have a
   * separate budget of the same size.
   */
  readonly clients: number;
  /** The budget for responses that the client of one connection has not read yet. */
  readonly unread: number;
  /** The budget for partly received requests on one connection. */
  readonly receiving: number;
  /** The flow-control window: how much of a request a client may send before it has to wait. */
  readonly streamWindow: number;
  /** Connections are not closed to free memory while together they hold fewer bytes than this. */
  readonly connectionsKept: number;
}

/** Splits `limitBytes` into budgets. Every queue can hold a request of `requestBytesMax`. */
export function memoryBudgetsOf(limitBytes: number, requestBytesMax: number): MemoryBudgets {
  const base = Math.max(limitBytes, MEMORY_LIMIT_BYTES_MIN);
  const share = (divisor: number): number => Math.floor(base / divisor);
  const forRequests = (divisor: number): number => Math.max(share(divisor), 2 * requestBytesMax);
  return {
    limit: limitBytes,
    high: Math.floor(limitBytes * 0.75),
    state: Math.floor(Math.max(limitBytes / 8, (limitBytes - RUNTIME_BYTES) / 2)),
    heap: share(2),
    response: forRequests(16),
    watchResponse: 2 * forRequests(16),
    queue: forRequests(32),
    writes: forRequests(16),
    overlay: share(16),
    log: forRequests(8),
    cache: share(64),
    prefetch: share(32),
    clients: share(4),
    unread: forRequests(4),
    receiving: forRequests(8),
    streamWindow: share(4_096),
    connectionsKept: forRequests(32),
  };
}
