/** Serves HTTP/1.1 with node:http, on connections that the listener has identified as HTTP/1.1. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { GRPC_OVERHEAD_BYTES, REQUEST_BYTES_MAX } from "#base";
import {
  type HttpChannel,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type Logger,
  plainResponse,
} from "#io";
import { AcceptedServer } from "./accepted-server.ts";
import { joinHeaders } from "./http-body.ts";
import { peerOf } from "../net/socket-connection.ts";
import type { Upgrade } from "./websocket.ts";

/** The default body size limit. It fits the largest request as JSON, where base64 adds a third. */
const BODY_BYTES_DEFAULT = 2 * (REQUEST_BYTES_MAX + GRPC_OVERHEAD_BYTES);
/**
 * For this long after a request arrives, a FIN from the client is not treated as a disconnect. The
 * client may have only half-closed and still be waiting, as with `printf ... | nc`, and the server
 * cannot tell the difference.
 */
const HALF_CLOSED_MS_MAX = 500;
const EMPTY = Buffer.alloc(0);

export interface Http1Options {
  readonly headersTimeoutMs: number;
  /** Largest request body or WebSocket message. A larger body gets 413 and is disconnected. */
  readonly bodyBytesMax?: number | undefined;
  readonly logger: Logger;
}

export class Http1Server {
  /** The HTTP server. The listener passes accepted connections to it, and closes it. */
  readonly server: AcceptedServer;
  readonly #handler: HttpHandler;
  readonly #logger: Logger;
  readonly #bodyBytesMax: number;

  constructor(handler: HttpHandler, options: Http1Options) {
    this.#handler = handler;
    this.#logger = options.logger;
    this.#bodyBytesMax = options.bodyBytesMax ?? BODY_BYTES_DEFAULT;
    const { headersTimeoutMs } = options;
    this.server = new AcceptedServer(
      {
        headersTimeoutMs,
        requestTimeoutMs: headersTimeoutMs,
        allowsHalfOpen: true,
        upgrade: {
          protocol: "websocket",
          accept: (request, socket, head) => void this.#onWebSocket({ request, socket, head }),
        },
      },
      (request, response) => this.#onRequest(request, response),
    );
  }

  #onRequest(message: IncomingMessage, response: ServerResponse): void {
    readBody(message, this.#bodyBytesMax, (body) => {
      if (body === undefined) {
        response.setHeader("connection", "close");
        return send(response, plainResponse(413, "413 request body too large\n"));
      }
      void this.#serve(message, body, response);
    });
  }

  async #serve(message: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void> {
    try {
      const request = this.#requestOf(message, body, response);
      send(response, request === undefined ? BAD_TARGET : await this.#handler(request));
    } catch (error) {
      this.#logFailure(message, error);
      if (response.destroyed || response.headersSent) response.destroy();
      else send(response, plainResponse(500, "500 internal error\n"));
    }
  }

  async #onWebSocket(upgrade: Upgrade): Promise<void> {
    const { request: message, socket } = upgrade;
    try {
      const request = this.#requestOf(message, EMPTY, undefined);
      const answer = request === undefined ? BAD_TARGET : await this.#handler(request);
      if (answer.hangsUp === true) return void socket.destroy();
      if (answer.status === 101 && answer.stream !== undefined) {
        const { acceptWebSocket } = await import("./websocket.ts");
        return acceptWebSocket(upgrade, this.#bodyBytesMax, answer.stream);
      }
      // node:http detaches the socket of an upgrade request, so write the error response directly.
      const { status, body } = answer.status >= 400 ? answer : NO_WEBSOCKET;
      const head = `connection: close\r\ncontent-length: ${Buffer.byteLength(body)}`;
      socket.write(`HTTP/1.1 ${status} \r\n${head}\r\n\r\n`);
      socket.end(body, () => socket.destroy());
    } catch (error) {
      this.#logFailure(message, error);
      socket.destroy();
    }
  }

  /**
   * Builds the request object for the handler, or returns undefined if the request target is
   * malformed. `response` is undefined for a WebSocket.
   */
  #requestOf(
    message: IncomingMessage,
    body: Buffer,
    response: ServerResponse | undefined,
  ): HttpRequest | undefined {
    const { socket, url: target = "/" } = message;
    const url = URL.parse(target, "http://localhost");
    if (url === null) return undefined;
    const lateMs = performance.now() + HALF_CLOSED_MS_MAX;
    return {
      method: message.method ?? "GET",
      target,
      path: url.pathname,
      query: url.searchParams,
      headers: joinHeaders(message.headers),
      body,
      peer: peerOf(socket),
      isWebSocket: response === undefined,
      hasLeft: () => socket.destroyed || (socket.readableEnded && performance.now() >= lateMs),
      onGone: (run) => {
        if (response !== undefined) whenGone(socket, response, run);
      },
    };
  }

  /** Logs a failed request. Omits the URL's query, which may contain a stored value. */
  #logFailure(message: IncomingMessage, error: unknown): void {
    this.#logger.error("HTTP request failed", { url: message.url?.split("?")[0], error });
  }
}

/**
 * Reads the whole body and passes it to `done`, or passes undefined if it exceeds `bytesMax`.
 * `done` is not called if the client disconnects first.
 */
function readBody(
  message: IncomingMessage,
  bytesMax: number,
  done: (body: Buffer | undefined) => void,
): void {
  const chunks: Buffer[] = [];
  let length = 0;
  message.on("data", (chunk: Buffer) => {
    length += chunk.length;
    if (length <= bytesMax) return void chunks.push(chunk);
    chunks.length = 0;
    message.removeAllListeners("data").removeAllListeners("end").pause();
    done(undefined);
  });
  message.on("end", () => done(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks, length)));
}

/** The `onGone` callbacks of each connection's pending requests. */
const waiting = new WeakMap<Socket, Set<() => void>>();

/**
 * Calls `run` when the client disconnects. A half-close counts too, because it cannot be told from
 * a full close until something is written.
 */
function whenGone(socket: Socket, response: ServerResponse, run: () => void): void {
  if (socket.destroyed || socket.readableEnded) {
    socket.destroy();
    return run();
  }
  const runs = waiting.get(socket) ?? watchConnection(socket);
  const once = (): void => run();
  runs.add(once);
  response.once("finish", () => runs.delete(once));
}

function watchConnection(socket: Socket): Set<() => void> {
  const runs = new Set<() => void>();
  waiting.set(socket, runs);
  socket.once("end", () => {
    if (runs.size > 0) socket.destroy();
  });
  socket.once("close", () => {
    for (const run of runs) run();
  });
  return runs;
}

class ChunkedChannel implements HttpChannel {
  onDrain: (() => void) | undefined;
  onClose: (() => void) | undefined;
  onMessage: undefined;
  readonly #response: ServerResponse;

  constructor(response: ServerResponse) {
    this.#response = response;
    response.on("drain", () => this.onDrain?.());
  }

  write(text: string): boolean {
    return this.#response.writableEnded || this.#response.write(text);
  }

  /** Pausing does nothing, because the whole request has already been read. */
  pause(): void {}

  resume(): void {}

  end(): void {
    this.#response.end();
  }

  abort(): void {
    this.#response.destroy();
  }
}

const BAD_TARGET = plainResponse(400, "400 bad request target\n");
const NO_WEBSOCKET = plainResponse(400, "400 this path is not served over WebSocket\n");

function send(response: ServerResponse, answer: HttpResponse): void {
  if (answer.hangsUp === true) return void response.destroy();
  if (answer.stream === undefined) {
    const length =
      answer.status === 204 ? {} : { "content-length": Buffer.byteLength(answer.body) };
    response.writeHead(answer.status, Object.assign(length, answer.headers));
    response.end(answer.body);
    return;
  }
  response.writeHead(answer.status, answer.headers).flushHeaders();
  const channel = new ChunkedChannel(response);
  answer.stream(channel);
  const { socket } = response.req;
  const closed = (): void => channel.onClose?.();
  if (socket.destroyed) return closed();
  // Watch the socket: a pipelined response emits no "close" event while it is queued.
  if (!response.writableEnded) whenGone(socket, response, closed);
}
