/** Limits of the gRPC layer, each with what happens when it is reached. */
import { GRPC_OVERHEAD_BYTES, REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX } from "#base";
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from "#http2";

export interface GrpcLimits {
  /**
   * Size limit of a received message (FR-01). A larger message fails the call with
   * RESOURCE_EXHAUSTED before it is buffered.
   */
  readonly receiveMessageBytesMax: number;
  /**
   * Size limit of a sent message (FR-02). A larger message fails the call with RESOURCE_EXHAUSTED.
   */
  readonly sendMessageBytesMax: number;
  /**
   * Per-connection memory for partial messages, undelivered messages and HTTP request bodies. Once
   * BUDGET_LOW_SHARE of it is used, flow control lets only one partly received message continue at
   * a time. If exceeded: RESOURCE_EXHAUSTED.
   */
  readonly bufferedBytesMax: number;
  /** Size limit of a plain HTTP request's body. If exceeded: status 413. */
  readonly httpBodyBytesMax: number;
  /** Reading from a socket is paused while more than this is buffered for writing to it. */
  readonly socketBytesPause: number;
  /** A server closes a connection that has no stream and is silent this long. Default: never. */
  readonly idleMsMax?: number;
  readonly http2: Http2Limits;
}

export const GRPC_LIMITS_DEFAULT: GrpcLimits = {
  receiveMessageBytesMax: REQUEST_BYTES_MAX + GRPC_OVERHEAD_BYTES,
  sendMessageBytesMax: RESPONSE_BYTES_MAX,
  bufferedBytesMax: 256 * 1024 * 1024,
  httpBodyBytesMax: 4 * 1024 * 1024,
  socketBytesPause: 1024 * 1024,
  http2: HTTP2_LIMITS_DEFAULT,
};

/**
 * The share of `bufferedBytesMax` at which throttling starts. The rest is headroom for the data
 * that each stream may still send within its initial flow-control window.
 */
export const BUDGET_LOW_SHARE = 1 / 8;
/** Size of the prefix before each gRPC message: a compression flag and the message's length. */
export const MESSAGE_PREFIX_BYTES = 5;
/** Initial buffer size for a partial message. The buffer grows as bytes arrive. */
export const MESSAGE_START_BYTES = 64 * 1024;
/**
 * A full buffer grows by up to this factor, so that a request within the default limit is moved
 * only once. While the connection's budget is low, the buffer only doubles.
 */
export const MESSAGE_GROWTH = 32;
/**
 * A buffered message is a view into the socket's read buffer. It is copied if that buffer is more
 * than this many times its size, so that the buffer can be freed.
 */
export const KEPT_CHUNK_RATIO = 4;
/** Overhead counted against `bufferedBytesMax` for each buffered message. */
export const KEPT_MESSAGE_BYTES = 64;
/**
 * The memory charged for a stream with an incomplete request, in addition to the bytes received.
 */
export const AWAITED_REQUEST_BYTES = 1024;
/** The error text that is sent in the `grpc-message` trailer is truncated to this length. */
export const STATUS_MESSAGE_BYTES_MAX = 8 * 1024;
/**
 * Bytes that a server reads from or writes to one connection before it serves other connections.
 */
export const TURN_READ_BYTES = 128 * 1024;
export const TURN_WRITE_BYTES = 128 * 1024;
/** How many of the messages that a paused call has kept are handled before others are served. */
export const TURN_KEPT_MESSAGES = 1_024;
/** How often a client checks deadlines, keepalive and flood counters. */
export const TICK_MS = 50;
/**
 * How often a server checks deadlines, keepalive and flood counters. The period matches the Raft
 * heartbeat, so that both share a wake-up. It can be coarse, because clients enforce their own
 * deadlines too.
 */
export const SERVER_TICK_MS = 100;
/**
 * How often a server checks an idle connection's timeouts. The period is long because idle
 * connections are numerous: a single kube-apiserver keeps dozens open.
 */
export const IDLE_TICK_MS = 500;
/** Time that the peer gets to read the last bytes of a closing connection. */
export const CLOSE_GRACE_MS = 5_000;
/**
 * How many calls a client may queue while the server's stream limit is reached. If exceeded:
 * RESOURCE_EXHAUSTED.
 */
export const CLIENT_WAITING_CALLS_MAX = 100_000;
/** A client that reconnects after a GOAWAY is expected to do so within this time. */
export const RECONNECT_MS = 500;
