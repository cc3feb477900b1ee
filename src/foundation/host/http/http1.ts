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
  type PageOrigins,
  type PeerInfo,
  plainResponse,
  refusalOfPage,
  type UnreadResponse,
} from "#io";
import { AcceptedServer } from "./accepted-server.ts";
import { hasBody, joinHeaders } from "./http-body.ts";
import { peerOf } from "../net/socket-connection.ts";
import { trackOutput } from "./unread-output.ts";
import type { Upgrade } from "./websocket.ts";

/** The default body size limit. It fits the largest request as JSON, where base64 adds a third. */
const BODY_BYTES_DEFAULT = 2 * (REQUEST_BYTES_MAX + GRPC_OVERHEAD_BYTES);
/**
 * For this long after a request arrives, a FIN from the client is not treated as a disconnect. The
 * client may have only half-closed and still be waiting, as with `printf ... | nc`, and the server
 * cannot tell the difference.
 */
const HALF_CLOSED_MS_MAX = 500;
/** The kernel takes a body of this size at once. node:http limits how many more can wait. */
const SMALL_BODY_BYTES = 16 * 1024;
const EMPTY = Buffer.alloc(0);
/** A path that a URL parser would not change, before the query or the end of the target. */
const NORMAL_PATH = /^\/[\w-][\w/-]*(?=\?|$)/;

export interface Http1Options {
  readonly headersTimeoutMs: number;
  /** Largest request body or WebSocket message. A larger body gets 413 and is disconnected. */
  readonly bodyBytesMax?: number | undefined;
  readonly logger: Logger;
  readonly pageOrigins?: PageOrigins | undefined;
  readonly unread?: Set<UnreadResponse> | undefined;
}

export class Http1Server {
  /** The HTTP server. The listener passes accepted connections to it, and closes it. */
  readonly server: AcceptedServer;
  readonly #handler: HttpHandler;
  readonly #logger: Logger;
  readonly #bodyBytesMax: number;
  readonly #unread: Set<UnreadResponse>;

  constructor(handler: HttpHandler, options: Http1Options) {
    this.#handler = (request) => {
      const refusal = refusalOfPage(request, options.pageOrigins);
      return refusal === undefined
        ? handler(request)
        : Promise.resolve(plainResponse(403, refusal));
    };
    this.#logger = options.logger;
    this.#unread = options.unread ?? new Set();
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
    // A pipelined request has no socket yet, and must not overtake one whose body is being read.
    const isFirst = response.socket !== null;
    if (isFirst && !hasBody(message)) return void this.#serve(message, EMPTY, response);
    const refuse = (): void => {
      if (response.headersSent) return;
      const { status, headers, body } = TOO_LARGE;
      response.writeHead(status, {
        ...headers,
        "content-length": body.length,
        connection: "close",
      });
      response.write(body);
    };
    // Refuse at once, but read on up to the limit. A close with unread data resets the connection,
    // and a client that is still sending would miss the response.
    if (Number(message.headers["content-length"]) > this.#bodyBytesMax) refuse();
    readBody(message, this.#bodyBytesMax, (body) => {
      if (body !== undefined) return void this.#serve(message, body, response);
      refuse();
      response.end();
    });
  }

  async #serve(message: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void> {
    try {
      const request = this.#requestOf(message, body, response);
      const answer = request === undefined ? BAD_TARGET : await this.#handler(request);
      if (answer.stream !== undefined || answer.body.length > SMALL_BODY_BYTES) {
        trackOutput(this.#unread, message.socket, response);
      }
      send(response, answer);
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
        trackOutput(this.#unread, message.socket);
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
    const { url: target = "/" } = message;
    const path = NORMAL_PATH.exec(target)?.[0] ?? urlOf(target)?.pathname;
    return path === undefined ? undefined : new Http1Request(message, path, body, response);
  }

  /** Logs a failed request. Omits the URL's query, which may contain a stored value. */
  #logFailure(message: IncomingMessage, error: unknown): void {
    this.#logger.error("HTTP request failed", { url: message.url?.split("?")[0], error });
  }
}

function urlOf(target: string): URL | null {
  return URL.parse(target, "http://localhost");
}

class Http1Request implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly path: string;
  readonly headers: HttpRequest["headers"];
  readonly body: Buffer;
  readonly peer: PeerInfo;
  readonly isWebSocket: boolean;
  readonly hasLeft: () => boolean;
  readonly onGone: HttpRequest["onGone"];
  #query: URLSearchParams | undefined;

  constructor(
    message: IncomingMessage,
    path: string,
    body: Buffer,
    response: ServerResponse | undefined,
  ) {
    const { socket } = message;
    const lateMs = performance.now() + HALF_CLOSED_MS_MAX;
    this.method = message.method ?? "GET";
    this.target = message.url ?? "/";
    this.path = path;
    this.headers = joinHeaders(message.headers);
    this.body = body;
    this.peer = peerOf(socket);
    this.isWebSocket = response === undefined;
    this.hasLeft = () => socket.destroyed || (socket.readableEnded && performance.now() >= lateMs);
    this.onGone = (run) => {
      if (response !== undefined) whenGone(socket, response, run);
    };
  }

  /** Parsed on demand, because the gateway and the v2 API never read it. */
  get query(): URLSearchParams {
    const url = this.#query === undefined && this.target.includes("?") ? urlOf(this.target) : null;
    return (this.#query ??= url?.searchParams ?? new URLSearchParams());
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

const TOO_LARGE = plainResponse(413, "413 request body too large\n");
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
