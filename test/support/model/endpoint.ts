/** The interface between the traffic and a member, which may be simulated or a real process. */
import type { Outcome, Request, WatchRequest, WatchResponse } from "./history.ts";

export interface WatchHandlers {
  readonly created: (revision: number) => void;
  readonly response: (response: Omit<WatchResponse, "at" | "atMs">) => void;
  /** The stream broke; nothing comes after it. */
  readonly ended: () => void;
}

export interface WatchHandle {
  /** Asks for a progress notification. */
  requestProgress(): void;
  close(): void;
}

export interface Endpoint {
  readonly name: string;
  /** One attempt. Always resolves, after `timeoutMs` at the latest. A client has one connection. */
  call(request: Request, timeoutMs: number, client?: string): Promise<Outcome>;
  watch(request: WatchRequest, handlers: WatchHandlers): WatchHandle;
}

/** The environment in which the traffic runs. */
export interface World {
  /** The members that this client can call now. */
  endpoints(client: string): readonly Endpoint[];
  sleep(ms: number): Promise<void>;
  nowMs(): number;
}
