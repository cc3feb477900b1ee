/** What the comparison needs of a client library. */
import type { Lab } from "../lab.ts";

export const DEADLINE_MS = 5_000;

export interface Access {
  readonly urls: readonly string[];
  readonly tls?: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };
  readonly login?: { readonly name: string; readonly password: string };
  /** Replaces the login in Go's client, which would otherwise log in for every stream. */
  readonly token?: string;
}

export type OnEvent = (revision: number, value: string) => void;
type Hold = (key: string, ttlSeconds: number, onHeld: () => void) => Promise<unknown>;

/** The promise of a watch, lease or lock rejects when the library gives it up. */
export interface Client {
  readonly put: (key: string, value: string) => Promise<unknown>;
  /** The first one follows the opening of all streams. */
  readonly get: (key: string) => Promise<unknown>;
  /** Each has a stream of its own, since a server may keep a stream for the sake of one watch. */
  readonly watch: (key: string, onEvent: OnEvent) => Promise<unknown>;
  /** Puts the key with a lease, and renews that. */
  readonly lease?: Hold;
  /** Waits for the older keys below `KEY/` to go, and then holds the lock. */
  readonly lock?: Hold;
}

/** The client ends with the lab. */
export type Connect = (lab: Lab, access: Access) => Client | Promise<Client>;
