/** The client state that a call depends on. */
import type { HeaderList } from "#http2";
import type { Clock, Timers } from "#io";
import type { Balancer } from "./balancer.ts";
import type { ClientError } from "./error.ts";
import type { CallOptions } from "./types.ts";

export interface CoreOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly jitter: (ms: number) => number;
  readonly timeoutMs: number;
  readonly sendBytesMax: number;
  readonly credentials: { readonly name: string; readonly password: string } | undefined;
  /** An auth token supplied by the user. It is not renewed. */
  readonly token: string | undefined;
  readonly requireLeader: boolean;
  readonly waitsForQuota: boolean;
  /** Normalizes an endpoint to a URL with a scheme. */
  readonly endpointUrl: (endpoint: string) => string;
}

export interface CallContext {
  readonly options: CoreOptions;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly isClosed: boolean;
  readonly needsLogin: boolean;
  metadata(options: CallOptions, seeksLeader?: boolean): HeaderList;
  isTokenRefused(error: ClientError): boolean;
  login(connected?: string): Promise<void>;
  streamFailed(error: unknown, endpoint: string | undefined): ClientError;
}
