/**
 * Recognizes when a client retries a call that this member refused in order to redirect it. gRPC
 * does not mark retries, but they have the same client, method, request bytes and deadline. A false
 * match is harmless: the client is just not redirected.
 */
import { crc32c } from "#base";
import type { ServerCall } from "#grpc";
import { identityOfPeer } from "#io";

/**
 * Tolerance for comparing deadlines. gRPC sends a deadline as a timeout, so the deadline computed
 * for each attempt varies with the network delay.
 */
export const DEADLINE_SKEW_MS = 250;
/**
 * How long a refusal is remembered. The time is shorter for a call without a deadline, because
 * every identical call looks like its retry.
 */
const KEPT_MS = { withDeadline: 10_000, without: 2_000 } as const;
const REFUSALS_MAX = 50_000;

type Call = Pick<ServerCall, "deadlineMs" | "path" | "peer">;

/** A group of identical calls that were refused on one connection. */
interface Refused {
  readonly deadlineMinMs: number;
  readonly deadlineMaxMs: number;
  readonly untilMs: number;
}

export class Refusals<Connection> {
  readonly #byCall = new Map<number, Map<Connection, Refused>>();
  #size = 0;

  /**
   * Whether the table is full. No more calls may then be refused, since their retries would not be
   * recognized.
   */
  get isFull(): boolean {
    return this.#size >= REFUSALS_MAX;
  }

  add(call: Call, request: Buffer, connection: Connection, nowMs: number): void {
    const { deadlineMs } = call;
    const key = keyOf(call, request);
    const equal = this.#byCall.get(key) ?? new Map<Connection, Refused>();
    const known = equal.get(connection);
    if (known === undefined) this.#size += 1;
    this.#byCall.set(key, equal);
    equal.set(connection, {
      deadlineMinMs: Math.min(deadlineMs, known?.deadlineMinMs ?? deadlineMs),
      deadlineMaxMs: Math.max(deadlineMs, known?.deadlineMaxMs ?? deadlineMs),
      untilMs: nowMs + (Number.isFinite(deadlineMs) ? KEPT_MS.withDeadline : KEPT_MS.without),
    });
  }

  /** Returns the connections on which an earlier attempt of this call may have been refused. */
  connectionsOf(call: Call, request: Buffer): Connection[] {
    if (this.#size === 0) return [];
    const fits = ({ deadlineMinMs, deadlineMaxMs }: Refused): boolean =>
      call.deadlineMs >= deadlineMinMs - DEADLINE_SKEW_MS &&
      call.deadlineMs <= deadlineMaxMs + DEADLINE_SKEW_MS;
    const equal = [...(this.#byCall.get(keyOf(call, request)) ?? [])];
    return equal.filter(([, refused]) => fits(refused)).map(([connection]) => connection);
  }

  expire(nowMs: number): void {
    for (const [key, equal] of this.#byCall) {
      for (const [connection, { untilMs }] of equal) {
        if (untilMs <= nowMs && equal.delete(connection)) this.#size -= 1;
      }
      if (equal.size === 0) this.#byCall.delete(key);
    }
  }
}

function keyOf({ peer, path }: Call, request: Buffer): number {
  return crc32c(crc32c(0, Buffer.from(`${identityOfPeer(peer)} ${path}`)), request);
}
