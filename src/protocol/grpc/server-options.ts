/** Options of a gRPC server, and the state that its connections share. */
import type { Code } from "#errors";
import type { Clock, HttpHandler, Logger, PageOrigins, Timers } from "#io";
import type { FlushQueue } from "./flush-queue.ts";
import type { KeepaliveOptions } from "./keepalive.ts";
import type { GrpcLimits } from "./limits.ts";
import type { Gunzip } from "./message-reader.ts";
import type { MethodStats, ServerStats } from "./method-stats.ts";
import type { MethodRegistry } from "./request-head.ts";
import type { MethodTable, ServerCall } from "./types.ts";

/** Called when a call ends. `tookMs` is the time since the call's headers arrived. */
export type CallEnded = (call: ServerCall, method: MethodStats, code: Code, tookMs: number) => void;

export interface GrpcServerOptions {
  readonly methods: MethodTable;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Handles requests that are not gRPC (FR-11). Without it they get status 415. */
  readonly onHttpRequest?: HttpHandler;
  /**
   * The web pages whose requests reach `onHttpRequest`. Default: none. gRPC calls are not checked:
   * a browser sends their content type only if an OPTIONS request was granted, and a gRPC-Web proxy
   * passes on the origins that its own settings allow.
   */
  readonly pageOrigins?: PageOrigins;
  /** Decompresses gzip requests, which are rejected without it. Responses are never compressed. */
  readonly gunzip?: Gunzip;
  /** Called once for every call, however it ends. */
  readonly onCallEnded?: CallEnded;
  readonly limits?: Partial<GrpcLimits>;
  readonly keepalive?: Partial<KeepaliveOptions>;
  /** Batches socket writes, and may be shared with other writers. Created if missing. */
  readonly flushQueue?: FlushQueue;
}

export interface ServerShared {
  readonly registry: MethodRegistry;
  readonly limits: GrpcLimits;
  readonly keepalive: KeepaliveOptions;
  readonly flushQueue: FlushQueue;
  readonly stats: ServerStats;
  /**
   * Set after the server sends a client away with GOAWAY. Until the time `untilMs`, the handshake
   * of each new connection is delayed by `ms`, so that the reconnecting client prefers another
   * server.
   */
  readonly handshakeDelay: { ms: number; untilMs: number };
}
