import type { Socket } from "node:net";

/** First bytes of every HTTP/2 connection (RFC 9113 section 3.4); no HTTP/1 method is "PRI". */
const PREFACE_START = Buffer.from("PRI ");
/** Content type of a TLS record that holds a ClientHello (RFC 8446 section 5.1). */
const TLS_HANDSHAKE = 0x16;
const TLS_HEADER_BYTES = 5;

/** Matches a complete first line without a "/", which cannot be an HTTP request line. */
const NO_REQUEST_LINE = /^[\r\n]*[^\r\n/]+\r?\n/;
const FIRST_LINE_BYTES = 256;

/**
 * The protocol detected on a connection. "unknown" is treated as an invalid HTTP/2 preface, which
 * must not get an HTTP/1.1 response (RFC 9113 3.4).
 */
export type Protocol = "tls" | "h2" | "http1" | "unknown";

export interface SniffOptions {
  readonly mayBeTls: boolean;
  /** Read the whole first TLS record, which holds the ClientHello. */
  readonly readsHello?: boolean;
  readonly deadlineMs: number;
}

/** Detects the protocol from a connection's first bytes; undefined if more are needed. */
function protocolOf(bytes: Buffer, { mayBeTls, readsHello }: SniffOptions): Protocol | undefined {
  if (mayBeTls && bytes[0] === TLS_HANDSHAKE) {
    const isWhole =
      bytes.length >= TLS_HEADER_BYTES && bytes.length >= TLS_HEADER_BYTES + bytes.readUInt16BE(3);
    return isWhole || readsHello !== true ? "tls" : undefined;
  }
  const length = Math.min(bytes.length, PREFACE_START.length);
  if (bytes.compare(PREFACE_START, 0, length, 0, length) !== 0) {
    return NO_REQUEST_LINE.test(bytes.toString("latin1", 0, FIRST_LINE_BYTES))
      ? "unknown"
      : "http1";
  }
  return bytes.length >= PREFACE_START.length ? "h2" : undefined;
}

/**
 * Reads the first bytes of a connection to detect its protocol. When `found` is called, the socket
 * is paused and `bytes` have been consumed. The socket is destroyed if this takes longer than
 * `deadlineMs`. `found` is not called for a socket that closes first.
 */
export function sniff(
  socket: Socket,
  options: SniffOptions,
  found: (protocol: Protocol, bytes: Buffer) => void,
): void {
  let bytes: Buffer | undefined;
  const deadline = setTimeout(() => socket.destroy(), options.deadlineMs);
  deadline.unref();
  const stop = (): void => {
    clearTimeout(deadline);
    socket.off("data", onData);
    socket.off("end", goAway);
    socket.off("close", stop);
    socket.off("error", ignore);
  };
  const onData = (chunk: Buffer): void => {
    bytes = bytes === undefined ? chunk : Buffer.concat([bytes, chunk]);
    const protocol = protocolOf(bytes, options);
    if (protocol === undefined) return;
    socket.pause();
    stop();
    found(protocol, bytes);
  };
  const goAway = (): void => void socket.destroy();
  socket.on("error", ignore);
  socket.on("close", stop);
  socket.on("end", goAway);
  socket.on("data", onData);
  socket.resume();
}

/** Ignore the error: the "close" event that follows handles it. */
function ignore(): void {}
