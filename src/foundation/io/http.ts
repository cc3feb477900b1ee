import type { PeerInfo } from "./net.ts";

/** A fully received HTTP/1.1 or HTTP/2 request. */
export interface HttpRequest {
  readonly method: string;
  /** Path and query exactly as they were sent. */
  readonly target: string;
  /** The URL's path without the query: normalized, but still percent-encoded. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The request headers by lower-case name, with repeated ones joined by ", ". */
  readonly headers: Readonly<Record<string, string>>;
  /** The request body. The receiver owns the buffer. */
  readonly body: Buffer;
  readonly peer: PeerInfo;
  /** Whether the client requests a WebSocket. To accept, respond with 101 and a `stream`. */
  readonly isWebSocket: boolean;
  /**
   * For requests that wait without a time limit: calls `run` if the client disconnects (or already
   * has) before the response is complete. A half-close counts as a disconnect.
   */
  onGone(run: () => void): void;
  /** Whether the client has disconnected. Unlike `onGone`, this briefly tolerates a half-close. */
  readonly hasLeft?: () => boolean;
}

/** The body of a streamed response, or a WebSocket. Writing after its end does nothing. */
export interface HttpChannel {
  /** Writing may resume after a `write` that returned false. */
  onDrain: (() => void) | undefined;
  /** Called when the connection is gone, possibly even after `end` or `abort`. */
  onClose: (() => void) | undefined;
  /** Called for each WebSocket message. Messages already read still arrive after `pause`. */
  onMessage: ((message: Buffer) => void) | undefined;
  /** Writes a chunk, or all or part of a WebSocket message. After false, wait for `onDrain`. */
  write(text: string, endsMessage?: boolean): boolean;
  pause(): void;
  resume(): void;
  end(): void;
  /** Aborts the response, so that the client can tell that it is incomplete. */
  abort(): void;
}

export interface HttpResponse {
  readonly status: number;
  /** The response headers, except content-length, which the transport sets. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | string;
  /**
   * Streams the response instead of `body`. Called once the headers are sent, even if the client
   * has left (`onClose` then follows). Not called if a WebSocket handshake fails.
   */
  readonly stream?: (channel: HttpChannel) => void;
  /** If set, the connection is closed without sending this response. HTTP/1.1 only. */
  readonly hangsUp?: true;
}

/** Response data that waits for a client. A member that is short of memory may drop it. */
export interface UnreadResponse {
  readonly peer: PeerInfo;
  readonly heldBytes: number;
  /** Frees the data, and lets the client see that its response is incomplete. */
  destroy(): void;
}

/** It must not begin like the refusal for lack of memory, after which clients repeat a write. */
export const UNREAD_DROPPED =
  "holdfast: this unread response was dropped, because the member is near its memory limit; " +
  "any writes of the request were done";

/** Handles one request. If the promise rejects, the client gets status 500. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse>;

export function plainResponse(status: number, body: string): HttpResponse {
  return { status, headers: { "content-type": "text/plain; charset=utf-8" }, body };
}
