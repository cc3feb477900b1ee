import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer } from "./node-http.ts";

const HEADERS_CHECK_PERIOD_MS_MAX = 10_000;

export interface AcceptedServerOptions {
  readonly headersTimeoutMs: number;
  /** For a whole request; 0 = none. */
  readonly requestTimeoutMs: number;
  /** Answers who ends its own side behind the request, as `printf ... | nc` does. */
  readonly allowsHalfOpen: boolean;
  /** Takes over the connection of a request for a WebSocket. Other upgrades are ignored. */
  readonly onWebSocket?: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

/** A server of node:http for connections that a listener of ours has accepted and sniffed. */
export class AcceptedServer {
  readonly #server: Server;

  constructor(
    options: AcceptedServerOptions,
    onRequest: (request: IncomingMessage, response: ServerResponse) => void,
  ) {
    const { headersTimeoutMs, requestTimeoutMs, allowsHalfOpen, onWebSocket } = options;
    this.#server = createServer({
      headersTimeout: headersTimeoutMs,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: headersTimeoutMs,
      connectionsCheckingInterval: Math.min(headersTimeoutMs, HEADERS_CHECK_PERIOD_MS_MAX),
      shouldUpgradeCallback: ({ headers }) =>
        onWebSocket !== undefined && headers.upgrade?.toLowerCase() === "websocket",
    });
    if (onWebSocket !== undefined) this.#server.on("upgrade", onWebSocket);
    // Not among Node's declarations.
    Object.assign(this.#server, { httpAllowHalfOpen: allowsHalfOpen });
    this.#server.on("request", onRequest);
    // The server never listens itself, and starts its header timeouts only at this event.
    this.#server.emit("listening");
  }

  /** Takes over a paused socket whose first bytes were put back. */
  accept(socket: Socket): void {
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Ends keep-alive connections that have no request under way. */
  closeIdle(): void {
    this.#server.closeIdleConnections();
  }

  /** Ends the header timeouts; connections are their listener's to close. */
  close(): void {
    this.#server.close(() => {});
  }
}
