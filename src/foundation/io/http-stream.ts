/**
 * Client and server interfaces for HTTP/1.1 with streamed bodies, used between members (peer/). See
 * http.ts for small requests on the client port.
 */
import type { Connection, PeerInfo } from "./net.ts";

/** HTTP headers by lower-case name, with repeated ones joined by ", ". */
export type HttpHeaders = Readonly<Record<string, string>>;

/** The value of the `Upgrade` header with which a member switches an HTTP connection to gRPC. */
export const UPGRADE_PROTOCOL = "holdfast-grpc";

/** Callbacks of a body's reader. Exactly one of `onEnd` and `onError` is the last call. */
export interface HttpBodyEvents {
  /** `chunk` belongs to the receiver and is never written to again. */
  onData(chunk: Buffer): void;
  onEnd(trailers: HttpHeaders): void;
  /** The connection broke, or `destroy` was called. */
  onError(error: Error): void;
}

/** An incoming body. Nothing is read before `start`. */
export interface HttpBody {
  /** Starts reading. If `silenceMs` is given, fails with ETIMEDOUT after that long without data. */
  start(events: HttpBodyEvents, silenceMs?: number): void;
  pause(): void;
  resume(): void;
  /** Ends the whole exchange and its connection. */
  destroy(): void;
}

/** A request whose head has arrived. */
export interface HttpStreamRequest {
  readonly method: string;
  /** The path of the request URL, without the query. It is still percent-encoded. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: HttpHeaders;
  readonly body: HttpBody;
  readonly peer: PeerInfo;
}

export interface HttpStreamEvents {
  /** Writing may resume after a `write` that returned false. */
  onDrain(): void;
  /** Called once, when the exchange or its connection ends. Later writes are dropped. */
  onClose(): void;
}

/** The answer to one request. */
export interface HttpStreamResponse {
  /** Event callbacks. A handler that needs them sets them before it returns. */
  events: HttpStreamEvents | undefined;
  /** Sends a complete response. If the request body is still unread, closes the connection too. */
  send(status: number, headers: HttpHeaders, body?: Buffer | string): void;
  /** Sends the status and headers at once, and starts a streamed body that lasts until `end`. */
  writeHead(status: number, headers: HttpHeaders): void;
  /** Responds with 101 and hands over the connection. Present only on upgrade requests. */
  readonly upgrade?: (accept: (connection: Connection) => void) => void;
  /**
   * Writes to the socket, and takes ownership of `bytes`. If it returns false, wait for onDrain.
   */
  write(bytes: Buffer): boolean;
  /** Bytes not yet handed to the kernel. */
  readonly bufferedBytes: number;
  /** TCP's retransmission timeouts since data was last acknowledged, if that is known. */
  readonly retransmissions?: number;
  end(): void;
  destroy(): void;
}

/** Must respond once to each request. If it throws or rejects, the client gets status 500. */
export type HttpStreamHandler = (
  request: HttpStreamRequest,
  response: HttpStreamResponse,
) => void | Promise<void>;

export interface HttpClientRequest {
  readonly method: string;
  /** The peer's advertised URL: http or https (host and port), unix or unixs. */
  readonly url: string;
  /** Path and query: "/raft/probing". */
  readonly target: string;
  readonly headers: HttpHeaders;
  /** The request body. A stream is read with back-pressure, and its errors fail the request. */
  readonly body?: Buffer | AsyncIterable<Buffer>;
  /** Returns the trailers to send. Called after the last chunk of a streamed body. */
  readonly trailers?: () => HttpHeaders;
  /** Timeout for connecting, including the TLS handshake. */
  readonly connectTimeoutMs: number;
  /** Timeout from the last byte of the request until the response headers arrive. */
  readonly answerTimeoutMs: number;
  /** A streamed body that makes no progress for this long ends the request. */
  readonly writeTimeoutMs?: number;
  /**
   * Uses a dedicated connection instead of a pooled one, and closes it afterwards. Requests with a
   * streamed body always do so.
   */
  readonly isAlone?: boolean;
  /** Do not resend the request if a pooled connection breaks before the response arrives. */
  readonly isSentOnce?: boolean;
  /** Requests an upgrade. If the server agrees (status 101), this callback gets the connection. */
  readonly onUpgrade?: (connection: Connection) => void;
  readonly signal?: AbortSignal;
}

export interface HttpClientResponse {
  readonly status: number;
  readonly headers: HttpHeaders;
  /** The caller must read the body to its end or destroy it. */
  readonly body: HttpBody;
}

export interface HttpClient {
  /**
   * Resolves when the response headers arrive. Rejections carry the system's `code`, if any
   * (ECONNREFUSED, ENOENT, ECONNRESET), or "ETIMEDOUT" if one of the request's timeouts expired.
   */
  request(request: HttpClientRequest): Promise<HttpClientResponse>;
  /** Ends all connections. */
  close(): void;
}

/**
 * A difference between this host and a peer, detected from the peer's cluster secret certificate.
 * The error of a failed request carries it in the property `mismatch`.
 */
export type PeerMismatch =
  /** The two clocks are this far apart, give or take an hour. */
  | { readonly kind: "clock"; readonly seconds: number }
  /** The two hosts have different current secrets, with these IDs. */
  | { readonly kind: "secret"; readonly theirs: string; readonly ours: string };
