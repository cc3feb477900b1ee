import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { hasBody } from "./http-body.ts";
import { createServer } from "./node-http.ts";

const HEADERS_CHECK_PERIOD_MS_MAX = 10_000;

export interface AcceptedServerOptions {
  readonly headersTimeoutMs: number;
  /** Timeout for a whole request. 0 disables it. */
  readonly requestTimeoutMs: number;
  /** Whether to respond to a client that half-closes after its request, like `printf ... | nc`. */
  readonly allowsHalfOpen: boolean;
  /**
   * Handles requests to upgrade to `protocol`. The `Upgrade` header is ignored if it names another
   * protocol, or if the request has a body: node:http would hold the new protocol's bytes back
   * behind a stream of its own until someone has read that body.
   */
  readonly upgrade: {
    readonly protocol: string;
    readonly accept: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
  };
}

/** A node:http server for connections that listen.ts has accepted and identified as HTTP/1.1. */
export class AcceptedServer {
  readonly #server: Server;

  constructor(
    options: AcceptedServerOptions,
    onRequest: (request: IncomingMessage, response: ServerResponse) => void,
  ) {
    const { headersTimeoutMs, requestTimeoutMs, allowsHalfOpen, upgrade } = options;
    this.#server = createServer({
      headersTimeout: headersTimeoutMs,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: headersTimeoutMs,
      connectionsCheckingInterval: Math.min(headersTimeoutMs, HEADERS_CHECK_PERIOD_MS_MAX),
      shouldUpgradeCallback: (request) =>
        request.headers.upgrade?.toLowerCase() === upgrade.protocol && !hasBody(request),
    });
    this.#server.on("upgrade", (request, socket, head) => {
      // node:http has removed its own listener, and an error without one would end the process.
      socket.on("error", () => socket.destroy());
      upgrade.accept(request, socket, head);
    });
    // This property is missing from Node's type declarations.
    Object.assign(this.#server, { httpAllowHalfOpen: allowsHalfOpen });
    this.#server.on("request", onRequest);
    // Emit "listening" by hand. node:http starts its header timeouts only on that event, and this
    // server never listens itself.
    this.#server.emit("listening");
  }

  /** Takes over a paused socket. Bytes read to detect its protocol must have been put back. */
  accept(socket: Socket): void {
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Ends keep-alive connections that have no request under way. */
  closeIdle(): void {
    this.#server.closeIdleConnections();
  }

  /** Stops the header timeouts. The listener closes the connections. */
  close(): void {
    this.#server.close(() => {});
  }
}
