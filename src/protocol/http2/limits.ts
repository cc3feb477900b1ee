/**
 * The limits of the HTTP/2 layer, each with what happens when it is reached. A connection takes
 * `Http2Limits`, so that tests can make them small; the defaults are defined here.
 */
export interface Http2Limits {
  /** Streams that the peer may have open at once. If exceeded: REFUSED_STREAM. */
  readonly concurrentStreamsMax: number;
  /**
   * How many streams a client may open over the life of one connection. If exceeded: the next
   * `tick` acts as if a GOAWAY had arrived. Stream IDs cannot be reused, so the limit must leave
   * enough of the 2^30 IDs for streams opened before that tick.
   */
  readonly openedStreamsMax: number;
  /** Receive window of a stream. If exceeded: FLOW_CONTROL_ERROR on the stream. */
  readonly streamWindowBytes: number;
  /** Receive window of the connection. If exceeded: FLOW_CONTROL_ERROR on the connection. */
  readonly connectionWindowBytes: number;
  /**
   * Size of a decoded header list (RFC 9113 6.5.2). If exceeded: ENHANCE_YOUR_CALM on the stream.
   */
  readonly headerListBytesMax: number;
  /** Size limit of one encoded header block. If exceeded: ENHANCE_YOUR_CALM on the connection. */
  readonly headerBlockBytesMax: number;
  /** CONTINUATION frames in one header block. If exceeded: ENHANCE_YOUR_CALM on the connection. */
  readonly continuationFramesMax: number;
  /**
   * Limit on output that has not yet been passed to the socket. A connection that exceeds it is
   * closed.
   */
  readonly outputBytesMax: number;
  /**
   * Bytes blocked by flow control, over all streams. Queuing more while above this limit closes the
   * connection. A single message may exceed it.
   */
  readonly queuedBytesMax: number;
  /** With this many bytes queued over all streams, the peer's new streams get REFUSED_STREAM. */
  readonly queuedBytesRefuse: number;
  /**
   * Limit on the count of frames that carry neither a request nor data (PING, SETTINGS, empty DATA
   * ...). Each request or DATA frame lowers the count. If exceeded: ENHANCE_YOUR_CALM on the
   * connection.
   */
  readonly overheadFramesMax: number;
  /** How much the count of overhead frames (see `overheadFramesMax`) is lowered each second. */
  readonly overheadFramesPerSecond: number;
  /**
   * Streams that the peer resets right after opening them, or ends with a protocol error. If
   * exceeded: ENHANCE_YOUR_CALM on the connection.
   */
  readonly rapidResetsMax: number;
  /** How much the count of rapid resets (see `rapidResetsMax`) is lowered each second. */
  readonly rapidResetsPerSecond: number;
}

export const HTTP2_LIMITS_DEFAULT: Http2Limits = {
  concurrentStreamsMax: 100_000,
  openedStreamsMax: 1_000_000_000,
  streamWindowBytes: 1024 * 1024,
  connectionWindowBytes: 16 * 1024 * 1024,
  headerListBytesMax: 64 * 1024,
  headerBlockBytesMax: 96 * 1024,
  continuationFramesMax: 32,
  outputBytesMax: 64 * 1024 * 1024,
  queuedBytesMax: 256 * 1024 * 1024,
  queuedBytesRefuse: 64 * 1024 * 1024,
  overheadFramesMax: 10_000,
  overheadFramesPerSecond: 1_000,
  rapidResetsMax: 1_000,
  rapidResetsPerSecond: 100,
};

/**
 * A stream that the peer resets within this time, before any response, counts as a rapid reset. The
 * time is shorter than usual call timeouts, so that a client whose calls to a stalled member all
 * time out is not mistaken for an attacker. The call's declared timeout is ignored, because an
 * attacker could declare any value.
 */
export const RAPID_RESET_MS = 50;
/**
 * How many overhead frames the flood guard allows for each request or DATA frame. grpc-go replies
 * to DATA with up to four: a connection WINDOW_UPDATE, a PING to estimate bandwidth, and sometimes
 * a stream WINDOW_UPDATE and SETTINGS.
 */
export const OVERHEAD_FRAMES_PER_USEFUL = 4;
/**
 * grpc-go estimates bandwidth with PINGs, whose acknowledgement the server delays so that fewer are
 * sent (bandwidth-probe.ts). The delay ends once this many bytes have been sent since the last
 * acknowledgement, or after PROBE_HELD_MS. The limit is too low to affect grpc-go's receive window,
 * which starts at 64 KiB and grows only if two thirds of it arrive during one PING.
 */
export const PROBE_HELD_BYTES_MAX = 32 * 1024;
export const PROBE_HELD_MS = 1_000;
/** A peer that has not sent its SETTINGS within this time is disconnected. */
export const HANDSHAKE_MS = 120_000;
/** Largest frame payload accepted, the protocol's default. If exceeded: FRAME_SIZE_ERROR. */
export const FRAME_BYTES_MAX = 16_384;
/** HPACK dynamic table size (RFC 7541's default), even if the peer allows a larger one. */
export const HEADER_TABLE_BYTES = 4_096;
/** The decoder caches header blocks up to this length. */
export const CACHED_BLOCK_BYTES_MAX = 64;
/**
 * The number of slots in the HPACK decoder's header block cache. Must be a power of two. A new
 * block evicts the block in its slot.
 */
export const CACHED_BLOCKS = 32;
/** Largest window and window increment (RFC 9113 6.9.1). If exceeded: FLOW_CONTROL_ERROR. */
export const WINDOW_BYTES_MAX = 0x7fff_ffff;
/** Queue size at which `sendData` returns false; the stream's owner should wait for `onDrain`. */
export const STREAM_QUEUE_HIGH_BYTES = 256 * 1024;
/** `onDrain` fires when a stream's queue has shrunk to this size. */
export const STREAM_QUEUE_LOW_BYTES = 64 * 1024;
/** With this many unflushed bytes, queued or multi-frame stream data waits for the next flush. */
export const OUTPUT_BULK_BYTES = 128 * 1024;
/** With this many unflushed bytes, even data that fits in one frame waits for the next flush. */
export const OUTPUT_DIRECT_BYTES = 4 * 1024 * 1024;
/** The size of the smallest output chunk. Chunks get larger as more is sent per flush. */
export const OUTPUT_CHUNK_BYTES_MIN = 1024;
/** The largest output chunk: four DATA frames of the default size with their headers. */
export const OUTPUT_CHUNK_BYTES_MAX = 65 * 1024;
/** DATA frames sent are at most this long, even when the peer would take longer ones. */
export const SENT_FRAME_BYTES_MAX = 32 * 1024;
/** How many IDs of streams that this side reset are remembered, to ignore late frames on them. */
export const RESET_STREAMS_REMEMBERED = 256;
