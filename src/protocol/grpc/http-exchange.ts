/**
 * Serves one plain (non-gRPC) HTTP request that arrives over HTTP/2, such as a request for /health,
 * /version, /metrics, the JSON gateway or the v2 API.
 */
import { ErrorCode, type HeaderBlock, type Http2Connection, type Stream } from "#http2";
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
} from "#io";
import type { Exchange } from "./exchange.ts";
import { KEPT_MESSAGE_BYTES } from "./limits.ts";
import { type BufferBudget, compact } from "./message-reader.ts";

export interface HttpExchangeOptions {
  readonly http2: Http2Connection<Exchange>;
  readonly peer: PeerInfo;
  readonly handler: HttpHandler;
  readonly pageOrigins: PageOrigins | undefined;
  readonly bodyBytesMax: number;
  readonly budget: BufferBudget;
  readonly logger: Logger;
}

export class HttpExchange implements Exchange {
  readonly deadlineMs = Number.POSITIVE_INFINITY;
  readonly #options: HttpExchangeOptions;
  readonly #stream: Stream<Exchange>;
  readonly #block: HeaderBlock;
  #parts: Buffer[] = [];
  #bodyBytes = 0;
  /** Bytes taken from the connection's memory budget for `#parts`. */
  #keptBytes = 0;
  #isAnswered = false;
  #isReset = false;
  #onGone: (() => void) | undefined;
  #channel: HttpChannel | undefined;

  constructor(options: HttpExchangeOptions, stream: Stream<Exchange>, block: HeaderBlock) {
    this.#options = options;
    this.#stream = stream;
    this.#block = block;
  }

  get awaitsRequest(): boolean {
    return !this.#stream.remoteEnded;
  }

  streamData(chunk: Buffer, lo: number, hi: number, endStream: boolean): void {
    if (this.#isAnswered) return;
    this.#bodyBytes += hi - lo;
    if (this.#bodyBytes > this.#options.bodyBytesMax) {
      this.#dropBody();
      this.#send(plainResponse(413, "413 request body too large\n"));
      return;
    }
    if (hi > lo && !this.#keep(compact(chunk.subarray(lo, hi)))) {
      this.#dropBody();
      this.#send(
        plainResponse(503, "503 too many request bodies are pending on this connection\n"),
      );
      return;
    }
    if (endStream) this.streamEnd();
  }

  #keep(part: Buffer): boolean {
    const bytes = part.length + KEPT_MESSAGE_BYTES;
    if (!this.#options.budget.take(bytes)) return false;
    this.#keptBytes += bytes;
    this.#parts.push(part);
    return true;
  }

  #dropBody(): void {
    this.#parts = [];
    this.#options.budget.give(this.#keptBytes);
    this.#keptBytes = 0;
  }

  streamEnd(): void {
    if (this.#isAnswered) return;
    const body = Buffer.concat(this.#parts);
    this.#dropBody();
    const target = URL.parse(this.#block.path ?? "", "http://localhost");
    if (target === null) {
      this.#send(plainResponse(400, "400 bad request target\n"));
      return;
    }
    const request: HttpRequest = {
      method: this.#block.method ?? "GET",
      target: this.#block.path ?? "",
      path: target.pathname,
      query: target.searchParams,
      headers: this.#headers(),
      body,
      peer: this.#options.peer,
      isWebSocket: false,
      hasLeft: () => this.#isReset,
      onGone: (run) => {
        if (this.#isReset) run();
        else this.#onGone = run;
      },
    };
    const refusal = refusalOfPage(request, this.#options.pageOrigins);
    if (refusal === undefined) void this.#answer(request);
    else this.#send(plainResponse(403, refusal));
  }

  async #answer(request: HttpRequest): Promise<void> {
    try {
      this.#send(await this.#options.handler(request));
    } catch (error) {
      this.#options.logger.error("HTTP request failed", { url: request.path, error });
      this.#send(plainResponse(500, "500 internal error\n"));
    }
  }

  #headers(): Record<string, string> {
    const headers: Record<string, string> = Object.create(null) as Record<string, string>;
    const { authority } = this.#block;
    if (authority !== undefined) headers["host"] = authority;
    for (const { name, value } of this.#block.fields) {
      if (name[0] === ":") continue;
      const before = headers[name];
      headers[name] =
        before === undefined ? value : `${before}${name === "cookie" ? "; " : ", "}${value}`;
    }
    return headers;
  }

  #send(response: HttpResponse): void {
    if (!this.#isAnswered && !this.#stream.isClosed) this.#write(response);
    if (response.stream === undefined) return;
    this.#channel = this.#openChannel();
    response.stream(this.#channel);
    if (this.#isReset) this.#channel.onClose?.();
  }

  #write(response: HttpResponse): void {
    this.#isAnswered = true;
    const { http2 } = this.#options;
    const { body } = response;
    const bytes = typeof body === "string" ? Buffer.from(body, "utf8") : body;
    const list = [":status", String(response.status)];
    for (const [name, value] of Object.entries(response.headers)) {
      list.push(name.toLowerCase(), value);
    }
    if (response.stream !== undefined) return http2.sendHeaders(this.#stream, list, false);
    list.push("content-length", String(bytes.length));
    const hasBody = bytes.length > 0 && this.#block.method !== "HEAD";
    http2.sendHeaders(this.#stream, list, !hasBody);
    if (hasBody) http2.sendData(this.#stream, bytes, true);
  }

  #openChannel(): HttpChannel {
    const { http2 } = this.#options;
    const stream = this.#stream;
    const isOver = (): boolean => stream.isClosed || stream.localEnded;
    return {
      onDrain: undefined,
      onClose: undefined,
      onMessage: undefined,
      write: (text) => isOver() || http2.sendData(stream, Buffer.from(text), false),
      // Pausing does nothing, because the whole request has already been read.
      pause: () => {},
      resume: () => {},
      end: () => {
        if (!isOver()) http2.sendData(stream, Buffer.alloc(0), true);
      },
      abort: () => http2.resetStream(stream, ErrorCode.INTERNAL_ERROR),
    };
  }

  streamReset(): void {
    this.#isAnswered = true;
    this.#isReset = true;
    this.#dropBody();
    this.#onGone?.();
    this.#channel?.onClose?.();
  }

  streamDrain(): void {
    this.#channel?.onDrain?.();
  }

  expire(): void {}
}
