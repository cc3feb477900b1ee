/**
 * Sends the S3 client's HTTP requests. Handles connection pooling, trusted CAs and proxies, and
 * fails a request that stops making progress.
 */
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { createSecureContext } from "node:tls";
import { errorText } from "#base";
import { NameLookup, trusting } from "#host/outbound";
import { waitAtMost, yieldToLoop } from "#io";
import { holdingTimers } from "#host";
import { Failure, invalidResponse } from "./failure.ts";
import { proxyVariables, setProxyOptions, TunnelAgent } from "./proxy.ts";
import { sendQueueBytes } from "./send-queue.ts";
import type { Env } from "./settings.ts";
import { unlessAborted } from "./waiting.ts";

// Avoid `import`, which would also load Node.js's whole fetch implementation.
const http = process.getBuiltinModule("node:http");
const https = process.getBuiltinModule("node:https");

/** A body is written in slices, so that TLS encrypts little at a time and progress is visible. */
const SLICE_BYTES = 64 * 1024;
/** The largest request body that is sent without waiting for "100 Continue". */
const UNASKED_BYTES_MAX = 256 * 1024;
/** How many times the send queue is checked per stall timeout, while no write completes. */
const QUEUE_CHECKS = 4;
/**
 * The size limit of an XML response. It exceeds the largest page of a listing: 1,000 keys of 1,024
 * percent-encoded bytes.
 */
const DOCUMENT_BYTES_MAX = 8 * 1024 * 1024;
/** Idle connections are closed before a server or a NAT gateway drops them silently. */
const IDLE_MS = 15_000;
/** How long a large body waits for "100 Continue", which some proxies never send. */
const CONTINUE_MS = 1_000;

export interface HttpRequest {
  readonly method: string;
  /** Only the scheme, host and port are used. */
  readonly url: URL;
  /** Path and query, encoded. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** The exchange fails if no byte moves for this long. */
  readonly stallMs: number;
  /** Called whenever the network has taken more of the body. */
  readonly onProgress?: (() => void) | undefined;
  /** Bypasses any proxy. */
  readonly isDirect?: boolean;
  readonly signal: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The response body. The caller must either iterate over it or call `discard`. */
  readonly body: AsyncIterable<Buffer>;
  readonly discard: () => void;
}

export class Transport {
  readonly #env: Env;
  readonly #ca: Buffer | undefined;
  readonly #agents = new Map<string, Agent>();
  readonly #names = new NameLookup();

  /** `ca` replaces the system's trust store. */
  constructor(env: Env, ca: Buffer | undefined) {
    this.#env = env;
    this.#ca = ca;
  }

  /** Resolves when the response's headers have arrived. Rejects with a Failure. */
  async send(request: HttpRequest): Promise<HttpResponse> {
    const { method, url, path, signal } = request;
    const headers = needsConsent(request)
      ? { ...request.headers, expect: "100-continue" }
      : request.headers;
    signal.throwIfAborted();
    const agent = this.#agentFor(request);
    const { request: open } = url.protocol === "https:" ? https : http;
    return new Exchange(open(url.origin, { method, path, headers, agent }), request).response();
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #agentFor({ url, isDirect = false }: HttpRequest): Agent {
    const proxyEnv = isDirect ? undefined : proxyVariables(this.#env, url);
    const key = `${url.protocol}${proxyEnv === undefined}`;
    let agent = this.#agents.get(key);
    if (agent !== undefined) return agent;
    const options = { keepAlive: true, timeout: IDLE_MS, lookup: this.#names.lookup, proxyEnv };
    const TlsAgent = proxyEnv === undefined ? https.Agent : TunnelAgent;
    agent =
      url.protocol === "https:"
        ? new TlsAgent({
            ...options,
            // The default would come from NODE_TLS_REJECT_UNAUTHORIZED.
            rejectUnauthorized: true,
            secureContext: createSecureContext(trusting(this.#ca)),
          })
        : new http.Agent(options);
    if (proxyEnv !== undefined) {
      const trust = trusting(undefined, this.#ca === undefined ? [] : [this.#ca.toString()]);
      setProxyOptions(agent, {
        rejectUnauthorized: true,
        secureContext: createSecureContext(trust),
      });
    }
    this.#agents.set(key, agent);
    return agent;
  }
}

/**
 * Whether the body waits for "100 Continue". A server that rejects a request closes the connection,
 * and its response would be lost if a large body were still being written.
 */
function needsConsent({ body }: HttpRequest): boolean {
  return (body?.length ?? 0) > UNASKED_BYTES_MAX;
}

class Exchange {
  readonly #call: ClientRequest;
  readonly #request: HttpRequest;
  /** Aborted with the first reason for which the exchange cannot go on. */
  readonly #failed = new AbortController();
  #stall: NodeJS.Timeout | undefined;
  #queueCheck: NodeJS.Timeout | undefined;
  #queuedBytes: number | undefined;
  #hasResponse = false;

  constructor(call: ClientRequest, request: HttpRequest) {
    this.#call = call;
    this.#request = request;
    // Ignore request errors once a response has arrived. The response stream reports later
    // failures.
    call.on("error", (error) => this.#hasResponse || this.#failed.abort(error));
    request.signal.addEventListener("abort", this.#cancel);
  }

  async response(): Promise<HttpResponse> {
    const arrived = new Promise<IncomingMessage>((resolve) => this.#call.on("response", resolve));
    this.#writeBody().catch((error: unknown) => this.#failed.abort(error));
    const { body, stallMs } = this.#request;
    if (body !== undefined) {
      this.#queueCheck = setInterval(() => void this.#checkQueue(), stallMs / QUEUE_CHECKS);
    }
    const message = await this.#wait(arrived).finally(() => {
      clearInterval(this.#queueCheck);
      this.#queueCheck = undefined;
    });
    this.#hasResponse = true;
    return {
      status: message.statusCode ?? 0,
      headers: message.headers,
      body: this.#chunks(message),
      discard: () => this.#release(false),
    };
  }

  async #writeBody(): Promise<void> {
    const { body = new Uint8Array() } = this.#request;
    if (needsConsent(this.#request)) await this.#consent();
    let at = 0;
    for (; body.length - at > SLICE_BYTES; at += SLICE_BYTES) {
      if (this.#isOver) return;
      const slice = body.subarray(at, at + SLICE_BYTES);
      await new Promise((resolve) => this.#call.write(slice, resolve));
      await yieldToLoop(holdingTimers);
      this.#progressed();
    }
    if (!this.#isOver) this.#call.end(body.length === 0 ? undefined : body.subarray(at));
  }

  /** Counts a shrinking send queue as progress: a slow network can take minutes to drain it. */
  async #checkQueue(): Promise<void> {
    const { socket } = this.#call;
    const before = this.#queuedBytes ?? 0;
    const bytes = socket === null ? undefined : await sendQueueBytes(socket);
    if (bytes !== undefined && bytes < before) this.#progressed();
    this.#queuedBytes = bytes;
  }

  #progressed(): void {
    if (this.#isOver) return;
    this.#queuedBytes = undefined;
    this.#stall?.refresh();
    this.#queueCheck?.refresh();
    this.#request.onProgress?.();
  }

  /** Whether to stop sending the body. A server may reject a request before reading all of it. */
  get #isOver(): boolean {
    return this.#hasResponse || this.#call.destroyed;
  }

  async #consent(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#call.once("continue", resolve).once("close", resolve);
    await waitAtMost(holdingTimers, Math.min(CONTINUE_MS, this.#request.stallMs / 2), promise);
  }

  async *#chunks(message: IncomingMessage): AsyncGenerator<Buffer> {
    const chunks = message[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    try {
      for (;;) {
        const next = await this.#wait(chunks.next());
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      this.#release(message.readableEnded && this.#call.writableEnded);
    }
  }

  /**
   * Awaits `event` with the stall timeout. The timeout runs only while waiting for the server, so a
   * slow consumer of the response does not trigger it.
   */
  async #wait<T>(event: Promise<T>): Promise<T> {
    const { stallMs, signal, url } = this.#request;
    const stalled = (): void => this.#failed.abort(new Error(`silent for ${stallMs / 1000} s`));
    this.#stall = setTimeout(stalled, stallMs);
    try {
      return await unlessAborted(event, this.#failed.signal);
    } catch (error) {
      this.#release(false);
      signal.throwIfAborted();
      throw connectionFailure(error, url);
    } finally {
      clearTimeout(this.#stall);
      this.#stall = undefined;
    }
  }

  readonly #cancel = (): void => {
    this.#failed.abort();
    this.#release(false);
  };

  #release(isReusable: boolean): void {
    this.#request.signal.removeEventListener("abort", this.#cancel);
    if (!isReusable) this.#call.destroy();
  }
}

function connectionFailure(error: unknown, { origin }: URL): Failure {
  const { code = "" } = error as NodeJS.ErrnoException;
  if (code === "EPROTO" || code === "ERR_SSL_WRONG_VERSION_NUMBER") {
    return new Failure(`TLS handshake with ${origin} failed; check that this port serves HTTPS`);
  }
  // Strip credentials: a proxy tunnel's error quotes the proxy's URL, which may hold a password.
  const cause = (errorText(error) || code).replaceAll(/\/\/\S*@/g, "//").trim();
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) {
    const remedy = "check the endpoint's name, or set AWS_CA_BUNDLE to its CA certificate";
    const whose = `${origin}, or of an HTTPS proxy before it,`;
    return new Failure(`the certificate of ${whose} is not trusted: ${cause}; ${remedy}`);
  }
  const message = `connection to ${origin} failed: ${cause}; check the address and the network`;
  return new Failure(message, { isTransient: true });
}

/** Reads a small response body, such as an XML document, into memory. Not for object data. */
export async function readDocument(response: HttpResponse): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response.body) {
    bytes += chunk.length;
    if (bytes > DOCUMENT_BYTES_MAX) throw invalidResponse("the document is too large");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
