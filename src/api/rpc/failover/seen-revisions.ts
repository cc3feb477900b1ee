/**
 * The revisions that clients have seen in forwarded responses, which the local store may not have
 * reached. A client is a connection. Its host is its certificate, or else its IP address.
 *
 * So that a client never sees the revision go back, serializable reads on its connection wait until
 * the local store has caught up. Other connections of its host wait only while that is brief.
 */
import type { ServerCall } from "#grpc";
import { identityOfPeer } from "#io";
import { originOf } from "./protocol.ts";

/** Beyond this many clients, every client is assumed to have seen the highest revision. */
const CLIENTS_MAX = 10_000;
/** A connection that opens this soon after a GOAWAY may be the same client's. */
const RECONNECT_MS = 1_000;

type Call = Pick<ServerCall, "connection" | "peer">;

/** What the clients of a host had seen when this member made them reconnect. */
interface SentAway {
  readonly revision: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

export class SeenRevisions {
  #highest = 0;
  readonly #byHost = new Map<string, number>();
  readonly #byAddress = new Map<string, number>();
  readonly #sentAway = new Map<string, SentAway>();

  /** Notes that the call's client gets a response with `revision`. */
  add({ peer }: Call, revision: number): void {
    this.#highest = Math.max(this.#highest, revision);
    if (this.#isFull) return;
    raise(this.#byHost, identityOfPeer(peer), revision);
    raise(this.#byAddress, peer.address, revision);
  }

  /** Notes that the call's connection gets a GOAWAY. */
  sendAway(call: Call, nowMs: number): void {
    const host = identityOfPeer(call.peer);
    const before = this.#sentAway.get(host);
    const revision = Math.max(this.ofClient(call), before?.revision ?? 0);
    if (this.#isFull || this.ofClient(call) === 0) return;
    const fromMs = before?.fromMs ?? nowMs;
    this.#sentAway.set(host, { revision, fromMs, untilMs: nowMs + RECONNECT_MS });
  }

  /** The highest revision that any client has seen. */
  get highest(): number {
    return this.#highest;
  }

  /** The highest revision that a client on the call's host may have seen. */
  ofHost(call: Call): number {
    if (this.#highest === 0 || originOf(call) !== undefined) return originOf(call)?.revision ?? 0;
    return this.#isFull ? this.#highest : (this.#byHost.get(identityOfPeer(call.peer)) ?? 0);
  }

  /** The highest revision that the call's own client may have seen. */
  ofClient(call: Call): number {
    if (this.#isFull || originOf(call) !== undefined) return this.ofHost(call);
    const own = this.#byAddress.get(call.peer.address) ?? 0;
    const earlier = this.#sentAway.get(identityOfPeer(call.peer));
    const readyMs = call.connection?.readyMs;
    if (earlier === undefined || readyMs === undefined) return own;
    const isSuccessor = readyMs >= earlier.fromMs && readyMs <= earlier.untilMs;
    return isSuccessor ? Math.max(own, earlier.revision) : own;
  }

  /** Forgets everything once the local store has reached the highest revision. */
  reached(revision: number): void {
    if (revision < this.#highest || this.#highest === 0) return;
    this.#highest = 0;
    for (const map of [this.#byHost, this.#byAddress, this.#sentAway]) map.clear();
  }

  get #isFull(): boolean {
    return this.#byAddress.size >= CLIENTS_MAX;
  }
}

function raise(revisions: Map<string, number>, key: string, revision: number): void {
  if (revision > (revisions.get(key) ?? 0)) revisions.set(key, revision);
}
