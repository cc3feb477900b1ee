/** The client state that a call depends on. */
import type { HeaderList } from "#http2";
import type { Clock, Timers } from "#io";
import type { Balancer, Waiter } from "./balancer.ts";
import type { EndpointReader } from "./endpoints.ts";
import type { ClientError } from "./error.ts";
import type { Meaning } from "./error-table.ts";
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
  readonly likeEtcdctl: boolean;
  readonly endpoints: EndpointReader;
}

export interface CallContext {
  readonly options: CoreOptions;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly isClosed: boolean;
  readonly needsLogin: boolean;
  metadata(options: CallOptions, seeksLeader?: boolean): HeaderList;
  /**
   * A counter that increases with each new auth token. A call records it when it is sent, so that a
   * refusal discards only the token that the call used.
   */
  readonly tokenNumber: number;
  meaningOf(error: unknown): Meaning;
  login(connected?: string): Promise<void>;
  discardToken(tokenNumber: number): void;
  timedOut(waiter: Waiter, cause: string | undefined, isUnprocessed: boolean): ClientError;
}
