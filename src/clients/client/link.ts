/**
 * The connection to one endpoint, opened on first use and reopened with exponential backoff. It is
 * ready only once the server's HTTP/2 settings arrive, so a host that accepts a connection but
 * never responds counts as failed.
 */
import { codeOf, errorText, toError } from "#base";
import type { ClientGroup, GrpcClient } from "#grpc";
import { backoffMs, type Clock, type Connection, type Timer, type Timers } from "#io";
import {
  CLIENT_API_VERSION,
  RECONNECT_MS_MAX,
  RECONNECT_MS_MIN,
  SILENT_MS,
  STABLE_MS,
} from "./limits.ts";
import { SendQueue } from "./send-queue.ts";

const TLS_HINT = " (if that port uses TLS, use https://)";

export interface Keepalive {
  readonly timeMs: number;
  readonly timeoutMs: number;
  /** Pings even while no call is open. Servers reject this by default (FR-05). */
  readonly permitWithoutStream: boolean;
}

/** A connection that delivers no data until `start` is called. */
export type Opened = Connection & { start(): void };

/** The state and dependencies that all links share. */
export interface LinkOptions {
  readonly group: ClientGroup;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Opens a connection. Rejects on failure, and at once when `signal` is aborted. */
  readonly open: (endpoint: string, timeoutMs: number, signal: AbortSignal) => Promise<Opened>;
  /** Randomizes a backoff delay. */
  readonly jitter: (ms: number) => number;
  readonly connectTimeoutMs: number;
  readonly receiveBytesMax: number;
  readonly keepalive: Keepalive | undefined;
  readonly userAgent: string;
}

export interface LinkEvents {
  /** The number of configured endpoints. */
  readonly size: number;
  /** Whether another endpoint is connected and responds. */
  hasReadyAlternativeTo(link: Link): boolean;
  linkReady(link: Link): void;
  linkFailed(link: Link): void;
}

export class Link {
  /** The endpoint's URL, including its scheme: "http://127.0.0.1:2379". */
  readonly endpoint: string;
  /** The gRPC client of the current connection; undefined while no connection is ready. */
  client: GrpcClient | undefined = undefined;
  /** The last connection error; "" before any failure and after a successful connect. */
  failure = "";
  /** The code of `failure`, if it has one. */
  failureCode: string | undefined;
  /** Until this monotonic time, other endpoints are preferred. */
  suspectUntilMs = Number.NEGATIVE_INFINITY;
  /** How long the last connection's HTTP/2 handshake took: one round trip, or more under load. */
  handshakeMs: number | undefined = undefined;
  /** The cluster that last responded on this connection. */
  clusterId: bigint | undefined = undefined;
  isClosed = false;
  readonly sendQueue = new SendQueue();
  readonly #options: LinkOptions;
  readonly #events: LinkEvents;
  /** Connections that received GOAWAY and are finishing their calls. */
  readonly #draining = new Set<GrpcClient>();
  #attempt: AbortController | undefined = undefined;
  #opening: GrpcClient | undefined = undefined;
  #timer: Timer | undefined = undefined;
  #failures = 0;
  #openedMs = 0;
  #readySinceMs = 0;
  #isRetired = false;
  /**
   * The number of unary calls in flight, and the time since which they have waited without any
   * response.
   */
  #calls = 0;
  #lastResponseMs = 0;

  constructor(endpoint: string, options: LinkOptions, events: LinkEvents) {
    this.endpoint = endpoint;
    this.#options = options;
    this.#events = events;
  }

  get isIdle(): boolean {
    return this.client === undefined && this.#attempt === undefined && this.#timer === undefined;
  }

  callBegan(nowMs: number): void {
    if (this.#calls === 0) this.#lastResponseMs = nowMs;
    this.#calls += 1;
  }

  /** Records the end of a unary call. `isAnswered` is false if it timed out or was cancelled. */
  callEnded(nowMs: number, isAnswered: boolean): void {
    this.#calls -= 1;
    if (isAnswered) this.#lastResponseMs = nowMs;
    if (this.#isRetired && this.#calls === 0) this.close();
  }

  /** Whether to prefer other endpoints, because this one failed recently or is unresponsive. */
  isSuspect(nowMs: number): boolean {
    if (this.suspectUntilMs > nowMs || this.client?.isLate === true) return true;
    return this.#calls > 0 && nowMs - this.#lastResponseMs > SILENT_MS;
  }

  /** Begins to connect, unless that is under way. */
  wake(): void {
    if (this.isIdle && !this.isClosed) this.#connect();
  }

  /** Closes once the unary calls in flight have ended, since a write cannot be retried. */
  retire(): void {
    this.#isRetired = true;
    if (this.#calls === 0) this.close();
  }

  close(): void {
    this.isClosed = true;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#attempt?.abort();
    for (const client of this.#draining) client.close();
    this.#opening?.close();
    this.client?.close();
  }

  #connect(): void {
    const { open, connectTimeoutMs, timers } = this.#options;
    const attempt = new AbortController();
    this.#attempt = attempt;
    this.#timer = timers.after(connectTimeoutMs, () => {
      this.#fail(attempt, `no response within ${connectTimeoutMs} ms`);
    });
    open(this.endpoint, connectTimeoutMs, attempt.signal).then(
      (connection) => this.#opened(attempt, connection),
      (error: unknown) =>
        this.#fail(attempt, errorText(error), codeOf(toError(error).cause ?? error)),
    );
  }

  #opened(attempt: AbortController, connection: Opened): void {
    if (this.#attempt !== attempt || this.isClosed) {
      connection.destroy();
      return;
    }
    const { group, receiveBytesMax, keepalive, userAgent } = this.#options;
    const { scheme, authority } = partsOf(this.endpoint);
    this.#openedMs = this.#options.clock.monotonicMs();
    const client: GrpcClient = group.open(connection, {
      authority,
      scheme,
      userAgent,
      metadata: ["client-api-version", CLIENT_API_VERSION],
      limits: { receiveMessageBytesMax: receiveBytesMax },
      ...(keepalive && { keepalive }),
      silence: {
        awaited: () => this.#awaited(),
        // When the server goes silent, end only the calls that can move to another endpoint, and
        // keep the connection open. A write in flight cannot be retried elsewhere, and still
        // succeeds if the server has only paused.
        onSilent: () => {
          if (this.#events.hasReadyAlternativeTo(this)) client.endMovableCalls();
        },
      },
      onReady: () => this.#ready(attempt, client),
      onGoaway: () => this.#onGoaway(attempt, client),
      onClose: (reason, code) => this.#lost(attempt, client, reason, code),
    });
    this.#opening = client;
    connection.start();
  }

  #awaited(): "call" | "stream" | undefined {
    if (this.#events.size === 1) return undefined;
    return this.#calls > 0 ? "call" : "stream";
  }

  #ready(attempt: AbortController, client: GrpcClient): void {
    if (this.#attempt !== attempt) return;
    this.#attempt = undefined;
    this.#opening = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.client = client;
    this.failure = "";
    this.#readySinceMs = this.#options.clock.monotonicMs();
    this.handshakeMs = this.#readySinceMs - this.#openedMs;
    this.#events.linkReady(this);
  }

  /** Handles GOAWAY: calls in flight continue, and new ones need a new connection. */
  #onGoaway(attempt: AbortController, client: GrpcClient): void {
    if (this.client !== client) {
      this.#fail(attempt, client.closeReason);
      return;
    }
    this.#draining.add(client);
    this.#reconnect();
  }

  #lost(attempt: AbortController, client: GrpcClient, reason: string, code?: string): void {
    this.#draining.delete(client);
    if (this.client === client) this.#reconnect();
    else this.#fail(attempt, reason + (this.#mayBeTls(code) ? TLS_HINT : ""), code);
  }

  /** A TLS port closes a plaintext connection without a response. */
  #mayBeTls(code: string | undefined): boolean {
    return code === "EOF" && partsOf(this.endpoint).scheme === "http";
  }

  /** Reconnects at once if the lost connection had been stable, otherwise after a backoff. */
  #reconnect(): void {
    this.clusterId = undefined;
    this.client = undefined;
    if (this.isClosed || this.#isRetired) return;
    if (this.#options.clock.monotonicMs() - this.#readySinceMs >= STABLE_MS) {
      this.#failures = 0;
      this.#connect();
    } else {
      this.#backOff();
    }
  }

  #fail(attempt: AbortController, reason: string, code?: string): void {
    if (this.#attempt !== attempt) return;
    this.#attempt = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    const opening = this.#opening;
    this.#opening = undefined;
    attempt.abort();
    opening?.close();
    if (this.isClosed) return;
    this.failure = reason;
    this.failureCode = code;
    this.#backOff();
    this.#events.linkFailed(this);
  }

  #backOff(): void {
    const { timers, jitter } = this.#options;
    const delayMs = backoffMs(this.#failures, RECONNECT_MS_MIN, RECONNECT_MS_MAX);
    this.#failures += 1;
    this.#timer = timers.after(jitter(delayMs), () => {
      this.#timer = undefined;
      this.#connect();
    });
  }
}

/** `:scheme` and `:authority` of requests to an endpoint. */
function partsOf(endpoint: string): { scheme: "http" | "https"; authority: string } {
  const at = endpoint.indexOf("://");
  const name = endpoint.slice(0, at);
  const scheme = name.endsWith("s") ? "https" : "http";
  // A unix:// URL holds a path, which is not a valid authority.
  const authority = name.startsWith("unix") ? "localhost" : endpoint.slice(at + 3);
  return { scheme, authority };
}
