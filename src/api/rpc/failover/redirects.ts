/**
 * Redirects clients away from a member that can neither serve nor forward their calls. An instance
 * lasts for one outage.
 *
 * A connection gets GOAWAY, and its waiting calls are refused so that the client retries them. The
 * next handshake is delayed, so a client that knows another member uses that member. If a refused
 * call comes back, its client has no alternative: the call is not refused again, and waits as it
 * would in etcd.
 *
 * Invariant: only a call that can never take effect is refused.
 *
 * A watch that does not require a leader stays open and silent. The member cannot know whether its
 * peers have compacted the watch's revision, which would keep the watch from resuming there.
 */
import { errors } from "#errors";
import type { CallConnection, ServerCall } from "#grpc";
import type { Clock } from "#io";
import { isReady, isStall, type MemberServing } from "#member";
import { failCall } from "../status.ts";
import { DEADLINE_SKEW_MS, Refusals } from "./refusals.ts";
import {
  type StreamRefusal,
  retriedRefusalOf,
  retriesAnyRefusal,
  retriesNoConnection,
} from "./retries.ts";
import type { SeenRevisions } from "./seen-revisions.ts";

/**
 * After a GOAWAY, the handshake of the client's next connection is delayed this long. Retries are
 * recognized by having the same deadline within `DEADLINE_SKEW_MS`. The delay is longer than that,
 * so that a new call on the next connection is not mistaken for a retry.
 */
const HANDSHAKE_DELAY_MS = DEADLINE_SKEW_MS + 50;
/**
 * A connection is not redirected for this long after its first call, so that retries can arrive and
 * be recognized.
 */
export const SETTLE_MS = 30;
/**
 * A redirected client that returns to this member is not redirected again for a while. That time is
 * as long as the outage has lasted so far, within these bounds.
 */
const STAY_MS = { min: 500, max: 30_000 } as const;
/**
 * A client that would not retry a refused call still gets a GOAWAY, at most this often. It then
 * reconnects, which lets a load balancer send it to another member.
 */
const GOAWAY_PERIOD_MS = 5_000;

/** The redirect state of one client connection. */
interface Client {
  readonly firstCallMs: number;
  goAwayMs: number;
  /** The result of redirecting the client. "left" means that no refused call was retried here. */
  verdict: "unknown" | "left" | "came back";
  staysUntilMs: number;
}

export class Redirects {
  readonly #serving: Pick<MemberServing, "age" | "state">;
  readonly #clock: Clock;
  readonly #seen: SeenRevisions;
  readonly #startMs: number;
  readonly #clients = new WeakMap<CallConnection, Client>();
  readonly #refusals = new Refusals<Client>();
  readonly #staying = new WeakSet<ServerCall>();
  /** Set during `inOnePass`: the calls collected to be refused by a GOAWAY, with their requests. */
  #batch: Map<ServerCall, Buffer> | undefined;

  constructor(serving: Pick<MemberServing, "age" | "state">, clock: Clock, seen: SeenRevisions) {
    this.#seen = seen;
    this.#serving = serving;
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  heartbeat(): void {
    this.#refusals.expire(this.#clock.monotonicMs());
  }

  /** Must be called once for each new call. Detects the retry of a call that was refused here. */
  arrived(call: ServerCall, request: Buffer): void {
    const { connection } = call;
    if (connection === undefined) return;
    const earlier = this.#refusals
      .connectionsOf(call, request)
      .filter(({ goAwayMs }) => goAwayMs < connection.readyMs);
    if (earlier.length === 0) return;
    this.#staying.add(call);
    const nowMs = this.#clock.monotonicMs();
    const stayMs = Math.min(Math.max(nowMs - this.#startMs, STAY_MS.min), STAY_MS.max);
    for (const client of [...earlier, this.#clientOf(connection)]) {
      client.verdict = "came back";
      client.staysUntilMs = nowMs + stayMs;
    }
  }

  mayMove(call: ServerCall): boolean {
    if (call.connection === undefined || this.#staying.has(call)) return false;
    const client = this.#clients.get(call.connection);
    return client === undefined || client.staysUntilMs <= this.#clock.monotonicMs();
  }

  /**
   * Tries to redirect a call for which `mayMove` is true. Returns "later" if it is too early and
   * the caller must try again, or "stays" if the call cannot be redirected.
   */
  redirect(call: ServerCall, request: Buffer): "refused" | "later" | "stays" {
    const connection = call.connection as CallConnection;
    const client = this.#clientOf(connection);
    const nowMs = this.#clock.monotonicMs();
    const means = this.#meansOf(call, request, client);
    if (means === "none") {
      this.askToReconnect(call);
      this.#staying.add(call);
      return "stays";
    }
    if (!this.#isDue(call, client, means, nowMs)) return "later";
    this.#goAway(call);
    if (means === "goaway") {
      this.#batch?.set(call, request);
      return "later";
    }
    // Remember the call only if a retry here would prove that the client knows no other member.
    // Once the handshake delay has passed, the client may have reconnected to this member anyway,
    // and a retry would prove nothing.
    if (means === "reset" || nowMs - client.goAwayMs < HANDSHAKE_DELAY_MS) {
      this.#remember(call, request, client);
    }
    if (means === "reset") call.refuse?.();
    else failCall(call, errors.NoConnection);
    return "refused";
  }

  /** Sends a GOAWAY if one is due, which fails no call. */
  askToReconnect(call: ServerCall): void {
    const ageMs = this.#clock.monotonicMs() - (call.connection as CallConnection).readyMs;
    if (ageMs >= GOAWAY_PERIOD_MS && !isReady(this.#serving)) this.#goAway(call);
  }

  /**
   * Runs `pass`, which must call `redirect` for every waiting call, and then refuses the collected
   * calls with one GOAWAY per connection. Returns how many calls the GOAWAYs refused.
   */
  inOnePass(pass: () => void): number {
    const batch = (this.#batch = new Map<ServerCall, Buffer>());
    pass();
    this.#batch = undefined;
    let count = 0;
    for (const [connection, calls] of Map.groupBy(batch, ([call]) => call.connection)) {
      if (connection?.refuseNewest(batch) !== true) continue;
      for (const [call, request] of calls) {
        if (call.isOver) this.#remember(call, request, this.#clientOf(connection));
        else this.#staying.add(call);
        count += Number(call.isOver);
      }
    }
    return count;
  }

  #remember(call: ServerCall, request: Buffer, client: Client): void {
    this.#refusals.add(call, request, client, this.#clock.monotonicMs());
    if (client.verdict === "unknown") client.verdict = "left";
  }

  /**
   * Ends a stream so that its client reopens it on another member. Returns true if it was ended.
   * `isHarmless` means that reopening the stream on this member would also work. Otherwise the
   * stream is ended only if the client's other calls have already moved away.
   */
  redirectStream(call: ServerCall, isHarmless: boolean): boolean {
    if (call.connection === undefined) return false;
    const { verdict, goAwayMs } = this.#clientOf(call.connection);
    const isPending = this.#clock.monotonicMs() - goAwayMs < 2 * HANDSHAKE_DELAY_MS;
    if (isHarmless ? verdict === "came back" : verdict !== "left" || isPending) return false;
    this.#goAway(call);
    failCall(call, errors.NoConnection);
    return true;
  }

  /**
   * Chooses how to refuse a call so that its client retries it. gRPC retries a reset only once, and
   * another stalled member may reset the call again, so most calls get an error status if they can.
   */
  #meansOf(call: ServerCall, request: Buffer, client: Client): StreamRefusal | "status" | "none" {
    if (this.#refusals.isFull) return "none";
    const takesStatus = retriesNoConnection(call);
    const refusal = retriedRefusalOf(call, request);
    if (refusal !== undefined && (!takesStatus || retriesAnyRefusal(call))) return refusal;
    return takesStatus && client.verdict !== "came back" ? "status" : "none";
  }

  /**
   * Whether it is time to refuse the call. Calls wait out a short stall. Resets are sent earlier
   * than error statuses, because they do not use up the client's own retries, and they reveal
   * whether the client knows another member.
   */
  #isDue(
    call: ServerCall,
    client: Client,
    means: StreamRefusal | "status",
    nowMs: number,
  ): boolean {
    if (nowMs - client.firstCallMs < SETTLE_MS) return false;
    const { state, age } = this.#serving;
    const isHalfOver = call.deadlineMs - nowMs <= nowMs - (call.startMs ?? nowMs);
    if (!isStall(state) || isHalfOver) return true;
    return means !== "status" ? age >= 1 || client.goAwayMs <= nowMs : !isReady(this.#serving);
  }

  #goAway(call: ServerCall): void {
    const connection = call.connection as CallConnection;
    this.#seen.sendAway(call, this.#clock.monotonicMs());
    const client = this.#clientOf(connection);
    client.goAwayMs = Math.min(client.goAwayMs, this.#clock.monotonicMs());
    connection.goAway(HANDSHAKE_DELAY_MS);
  }

  #clientOf(connection: CallConnection): Client {
    let client = this.#clients.get(connection);
    if (client === undefined) {
      const firstCallMs = this.#clock.monotonicMs();
      const goAwayMs = Number.POSITIVE_INFINITY;
      client = { firstCallMs, goAwayMs, verdict: "unknown", staysUntilMs: 0 };
      this.#clients.set(connection, client);
    }
    return client;
  }
}
