/** Implements `HttpStreamHandler` with node:http, for connections accepted by the listener. */
import type { IncomingMessage, ServerResponse } from "node:http";
import {
  type HttpHeaders,
  type HttpStreamEvents,
  type HttpStreamHandler,
  type HttpStreamRequest,
  type HttpStreamResponse,
  type Logger,
  refusalOfPage,
  UPGRADE_PROTOCOL,
} from "#io";
import { AcceptedServer } from "./accepted-server.ts";
import { hasBody, IncomingBody, joinHeaders } from "./http-body.ts";
import { retransmissionsOf } from "../net/retransmissions.ts";
import { ServerResponse as NodeResponse } from "./node-http.ts";
import { peerOf, SocketConnection } from "../net/socket-connection.ts";

export interface HttpStreamServerOptions {
  readonly headersTimeoutMs: number;
  readonly logger: Logger;
  /**
   * Whether the port is close to its connection limit. If so, each connection is closed after its
   * response. An etcd peer keeps up to 1 024 idle connections, which would otherwise use up the
   * limit and lock out Raft streams.
   */
  readonly isCrowded: () => boolean;
}

export class HttpStreamServer {
  /** The HTTP server. The listener passes accepted connections to it, and closes it. */
  readonly server: AcceptedServer;
  readonly #handler: HttpStreamHandler;
  readonly #logger: Logger;
  readonly #isCrowded: () => boolean;

  constructor(handler: HttpStreamHandler, options: HttpStreamServerOptions) {
    this.#handler = handler;
    this.#logger = options.logger;
    this.#isCrowded = options.isCrowded;
    // Disable the request timeout, because a streamed body may last for hours. The body's reader
    // applies an idle timeout instead.
    const requestTimeoutMs = 0;
    const { headersTimeoutMs } = options;
    this.server = new AcceptedServer(
      {
        headersTimeoutMs,
        requestTimeoutMs,
        allowsHalfOpen: false,
        upgrade: {
          protocol: UPGRADE_PROTOCOL,
          accept: (request, _, head) => this.#onUpgrade(request, head),
        },
      },
      (request, response) => void this.#onRequest(request, response),
    );
  }

  /**
   * Handles an upgrade request. node:http supplies no response object for it, so this creates one
   * in case the handler refuses the upgrade.
   */
  #onUpgrade(message: IncomingMessage, head: Buffer): void {
    const { socket } = message;
    const connection = new SocketConnection(socket);
    const answer = new NodeResponse(message);
    answer.shouldKeepAlive = false;
    answer.assignSocket(socket);
    answer.on("finish", () => socket.destroySoon());
    void this.#onRequest(message, answer, (accept) => {
      if (socket.destroyed) return;
      answer.detachSocket(socket);
      socket.write(SWITCHING);
      accept(connection);
      connection.start(head);
    });
  }

  async #onRequest(
    message: IncomingMessage,
    answer: ServerResponse,
    upgrade?: HttpStreamResponse["upgrade"],
  ): Promise<void> {
    if (this.#isCrowded()) answer.shouldKeepAlive = false;
    const response = Object.assign(new StreamResponse(message, answer), upgrade && { upgrade });
    try {
      const target = URL.parse(message.url ?? "/", "http://localhost");
      if (target === null) return response.send(400, PLAIN, "400 bad request target\n");
      const request = neutral(message, target);
      const refusal = refusalOfPage(request);
      if (refusal !== undefined) return response.send(403, PLAIN, refusal);
      await this.#handler(request, response);
    } catch (error) {
      if (answer.destroyed || answer.headersSent) return void answer.destroy();
      this.#logger.error("HTTP request failed", {
        url: message.url,
        error: (error as Error).message,
      });
      response.send(500, PLAIN, "500 internal error\n");
    }
  }
}

const SWITCHING =
  "HTTP/1.1 101 Switching Protocols\r\n" +
  `connection: upgrade\r\nupgrade: ${UPGRADE_PROTOCOL}\r\n\r\n`;
const PLAIN = { "content-type": "text/plain; charset=utf-8" };

function neutral(message: IncomingMessage, target: URL): HttpStreamRequest {
  return {
    method: message.method ?? "GET",
    path: target.pathname,
    query: target.searchParams,
    headers: joinHeaders(message.headers),
    body: new IncomingBody(message),
    peer: peerOf(message.socket),
  };
}

class StreamResponse implements HttpStreamResponse {
  events: HttpStreamEvents | undefined;
  readonly #message: IncomingMessage;
  readonly #answer: ServerResponse;

  constructor(message: IncomingMessage, answer: ServerResponse) {
    this.#message = message;
    this.#answer = answer;
    answer.on("close", () => this.events?.onClose());
    answer.on("error", () => undefined);
  }

  send(status: number, headers: HttpHeaders, body: Buffer | string = ""): void {
    const answer = this.#answer;
    if (answer.destroyed || answer.headersSent) return;
    // Close the connection instead of draining the unread body to reach the next request.
    if (!this.#message.complete && hasBody(this.#message)) answer.setHeader("connection", "close");
    answer.writeHead(status, { ...headers, "content-length": Buffer.byteLength(body) });
    answer.end(body);
  }

  writeHead(status: number, headers: HttpHeaders): void {
    const answer = this.#answer;
    // No chunked encoding: the body ends with the connection, so writes need no framing.
    answer.useChunkedEncodingByDefault = false;
    answer.shouldKeepAlive = false;
    answer.writeHead(status, headers);
    answer.flushHeaders();
    answer.socket?.on("drain", () => this.events?.onDrain());
  }

  /** Writes directly to the socket. node:http would delay the write until the callback ends. */
  write(bytes: Buffer): boolean {
    const { socket } = this.#answer;
    return socket !== null && socket.writable && socket.write(bytes);
  }

  get bufferedBytes(): number {
    return this.#answer.writableLength;
  }

  get retransmissions(): number {
    const { socket } = this.#answer;
    return socket === null ? 0 : retransmissionsOf(socket);
  }

  end(): void {
    this.#answer.end();
  }

  destroy(): void {
    this.#answer.destroy();
  }
}
