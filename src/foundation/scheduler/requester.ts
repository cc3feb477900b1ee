/** Identifies the client that scheduled work belongs to, and the lane that it is queued in. */
import { type CallMeter, type CallTrace, identityOfPeer, type PeerInfo } from "#io";
import type { Presence } from "./presence.ts";

/** The client of one request. A gRPC call implements this interface. */
export interface Requester extends Presence {
  /** The authenticated user, else the certificate's name, else the host. */
  readonly identity: string;
  /** The address, with its port, tells the connections of one identity apart. */
  readonly peer: { readonly address: string };
  /** Records how long the request has waited for the main thread or for a Raft batch. */
  readonly meter?: Pick<CallMeter, "waited"> | undefined;
  /** Set only if the request is sampled for tracing. */
  readonly trace?: CallTrace | undefined;
}

/** The requester for a connection. `user` is the authenticated user, or empty if there is none. */
export function requesterOf(peer: PeerInfo, user = ""): Requester {
  return { identity: user === "" ? identityOfPeer(peer) : user, peer };
}

/**
 * A requester for internal work, which gets the same share as one client. The NUL prefix keeps its
 * identity apart from user names.
 */
export function internalRequester(name: string): Requester {
  return { identity: `\0${name}`, peer: { address: name } };
}

export function isInternal(identity: string): boolean {
  return identity.startsWith("\0");
}

/**
 * Each connection has three queues, called lanes: for small requests, for large requests, and for
 * the continuations of long work. Order is kept within a lane, but not between lanes.
 */
export const Lane = { SMALL: 0, LARGE: 1, SLICES: 2 } as const;
export type Lane = (typeof Lane)[keyof typeof Lane];

/** The largest request in the small lane. The renewal of a Kubernetes Lease object fits. */
const SMALL_BYTES_MAX = 2_048;

export function laneOf(requestBytes: number): Lane {
  return requestBytes <= SMALL_BYTES_MAX ? Lane.SMALL : Lane.LARGE;
}
