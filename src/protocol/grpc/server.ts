/**
 * A gRPC server. It does not listen itself: the caller passes each accepted connection to `serve`.
 */
import type { Connection, Timer, UnreadResponse } from "#io";
import { FlushQueue } from "./flush-queue.ts";
import { KEEPALIVE_DEFAULT } from "./keepalive.ts";
import { GRPC_LIMITS_DEFAULT, SERVER_TICK_MS } from "./limits.ts";
import { MethodStats, ServerStats } from "./method-stats.ts";
import type { MethodEntry } from "./request-head.ts";
import { GrpcServerConnection } from "./server-connection.ts";
import type { GrpcServerOptions, ServerShared } from "./server-options.ts";

export class GrpcServer {
  readonly stats: ServerStats;
  readonly #options: GrpcServerOptions;
  readonly #shared: ServerShared;
  readonly #connections = new Set<GrpcServerConnection>();
  readonly #ticker: Timer;
  #isDraining = false;
  #onIdle: (() => void) | undefined = undefined;

  constructor(options: GrpcServerOptions) {
    const entries = new Map<string, MethodEntry>();
    const services = new Set<string>();
    const stats = new Map<string, MethodStats>();
    for (const [path, method] of options.methods) {
      const type = method.kind === "stream" ? "bidi_stream" : method.kind;
      const methodStats = new MethodStats(path, type);
      entries.set(path, { method, stats: methodStats });
      services.add(methodStats.service);
      stats.set(path, methodStats);
    }
    this.stats = new ServerStats(stats);
    this.#options = options;
    this.#shared = {
      registry: { entries, services, acceptsGzip: options.gunzip !== undefined },
      limits: { ...GRPC_LIMITS_DEFAULT, ...options.limits },
      keepalive: { ...KEEPALIVE_DEFAULT, ...options.keepalive },
      flushQueue: options.flushQueue ?? new FlushQueue(),
      stats: this.stats,
      handshakeDelay: { ms: 0, untilMs: Number.NEGATIVE_INFINITY },
    };
    const { clock, timers } = options;
    this.#ticker = timers.every(SERVER_TICK_MS, () => this.tick(clock.monotonicMs()));
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Serves a connection that starts with the HTTP/2 preface, and installs its event handlers. */
  serve(connection: Connection): void {
    const served = new GrpcServerConnection(connection, this.#options, this.#shared, (gone) =>
      this.#onGone(gone),
    );
    this.#connections.add(served);
    this.stats.connections = this.#connections.size;
    if (this.#isDraining) served.drain();
  }

  #onGone(connection: GrpcServerConnection): void {
    this.#connections.delete(connection);
    this.stats.connections = this.#connections.size;
    this.#checkIdle();
  }

  #checkIdle(): void {
    if (this.#connections.size > 0 || this.#onIdle === undefined) return;
    const onIdle = this.#onIdle;
    this.#onIdle = undefined;
    this.#ticker.cancel();
    onIdle();
  }

  /** Checks deadlines, keepalive and flood counters. Called by the server's own timer. */
  tick(nowMs: number): void {
    for (const connection of this.#connections) connection.tick(nowMs);
  }

  /**
   * Frees memory by closing connections, starting with the connection that holds the most. Stops
   * once `wantedBytes` are freed, or the remaining connections together hold at most `keptBytes`.
   * `others` compete with the connections. Returns the address and held bytes of all it closed.
   */
  shed(
    wantedBytes: number,
    keptBytes: number,
    others: Iterable<UnreadResponse> = [],
  ): { readonly address: string; readonly bytes: number }[] {
    const held = [...this.#connections, ...others].map((one) => ({ one, bytes: one.heldBytes }));
    let total = held.reduce((sum, { bytes }) => sum + bytes, 0);
    const bytesMax = Math.max(keptBytes, total - wantedBytes);
    const closed = [];
    for (const { one, bytes } of held.sort((a, b) => b.bytes - a.bytes)) {
      if (total <= bytesMax) break;
      total -= bytes;
      // Close without a GOAWAY, which would queue behind the unread bytes and keep them in memory.
      one.destroy();
      closed.push({ address: one.peer.address, bytes });
    }
    return closed;
  }

  /**
   * Keeps one stalled reader from blocking a connection that many clients share. On each connection
   * with too much queued data, this resets the streams that have made no progress since the
   * previous `resetUnread`, largest first.
   */
  resetUnread(): void {
    for (const connection of this.#connections) connection.resetUnread();
  }

  /** Refuses new calls and closes each connection after its last call. Then calls `onIdle`. */
  drain(onIdle: () => void): void {
    this.#isDraining = true;
    this.#onIdle = onIdle;
    for (const connection of this.#connections) connection.drain();
    this.#checkIdle();
  }

  /** Sends pending responses now, rather than after the current callback. */
  flush(): void {
    this.#shared.flushQueue.flushNow();
  }

  /** Ends every call and connection. Output that was already written is still sent. */
  close(): void {
    this.#ticker.cancel();
    for (const connection of this.#connections) connection.close();
    this.flush();
  }
}
