/**
 * Forwards a follower's lease renewals to the leader, normally by HTTP, as in etcd. They travel in
 * batches, as RENEW messages, if there are too many for one request each, or if HTTP gets no
 * response: a member that cannot dial its leader still exchanges Raft messages with it. etcd
 * ignores these messages.
 */
import { EtcdError, errors } from "#errors";
import type { Entropy, Timers } from "#io";
import type { PeerNetwork } from "#peer-api";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import type { Waiter } from "../../core/common/types.ts";

/**
 * Heartbeats to wait for a response, by HTTP or by Raft message, before the route counts as down.
 */
const SILENCE_TIMEOUT_TICKS = 3;
/**
 * A renewal that was sent as a Raft message is resent after this many heartbeats without a
 * response.
 */
const REPEAT_TICKS = 10;
/**
 * Renewals and their responses are batched for this long before they are sent as one Raft message.
 * Batching matters because each message to a member that cannot dial out takes a separate HTTP
 * POST.
 */
const GATHER_MS = 10;
/** The HTTP requests in flight at which further renewals are batched instead of queued. */
const HTTP_REQUESTS_MAX = 8;
/**
 * A message's `context` consists of 16-byte rows: a ticket that identifies the renewal, then the
 * lease ID in a request, or the TTL in a response.
 */
const ROW_BYTES = 16;
/** Limit on renewals in one message. Further ones are dropped, and resent later. */
const ROWS_MAX = 4_096;

export interface RenewalRoutesOptions {
  readonly id: bigint;
  readonly network: Pick<PeerNetwork, "isHoldfast" | "keepAlive" | "send">;
  readonly repair: { sends(message: Message): boolean };
  readonly renewHere: (leaseId: bigint, waiter: Waiter<number>) => void;
  readonly timers: Timers;
  readonly entropy: Entropy;
}

interface Renewal {
  readonly ticket: bigint;
  readonly leader: bigint;
  readonly leaseId: bigint;
  /** Whether it is sent as a message only because HTTP is busy. */
  readonly isOverflow: boolean;
  readonly result: PromiseWithResolvers<number>;
  sendAtTick: number;
  /** The tick at which the renewal fails; Infinity while its HTTP request is pending. */
  failAtTick: number;
}

export class RenewalRoutes {
  readonly #options: RenewalRoutesOptions;
  /** Unanswered renewals by ticket. `LeaderForwarder` limits their number. */
  readonly #pending = new Map<bigint, Renewal>();
  /** The rows that wait to be sent, by message type and receiver. */
  readonly #gathered = new Map<string, Buffer[]>();
  /**
   * The last ticket issued. It starts at a random value, so that a response to a request from
   * before a restart cannot match a new renewal.
   */
  #ticket: bigint | undefined;
  #ticks = 0;
  #httpRequests = 0;
  #httpAnsweredTick = 0;
  /** The leader's ID if HTTP to it seems down, because its last response came as a Raft message. */
  #undialable: bigint | undefined;

  constructor(options: RenewalRoutesOptions) {
    this.#options = options;
  }

  /** Like `PeerNetwork.keepAlive`, but may resolve to 0 for an unknown lease. */
  renew(leader: bigint, leaseId: bigint): Promise<number> {
    this.#ticket = (this.#ticket ?? this.#options.entropy.bytes(8).readBigUInt64BE(0) >> 1n) + 1n;
    const isOverflow =
      this.#httpRequests >= HTTP_REQUESTS_MAX && this.#options.network.isHoldfast(leader);
    const renewal: Renewal = {
      ticket: this.#ticket,
      leader,
      leaseId,
      isOverflow,
      result: Promise.withResolvers<number>(),
      sendAtTick: this.#ticks + SILENCE_TIMEOUT_TICKS,
      failAtTick: this.#ticks + (isOverflow ? REPEAT_TICKS : SILENCE_TIMEOUT_TICKS),
    };
    this.#pending.set(renewal.ticket, renewal);
    const isByMessage = isOverflow || leader === this.#undialable;
    if (isByMessage) this.#byMessage(renewal);
    // While HTTP to the leader is down, try one request at a time, to notice when it recovers.
    if (!isByMessage || this.#httpRequests === 0) void this.#byHttp(renewal);
    return renewal.result.promise;
  }

  heartbeat(): void {
    this.#ticks += 1;
    // While HTTP responses keep arriving, late renewals are merely queued, so do not resend them.
    const isHttpSilent = this.#ticks - this.#httpAnsweredTick >= SILENCE_TIMEOUT_TICKS;
    for (const renewal of this.#pending.values()) {
      if (this.#ticks >= renewal.failAtTick) {
        this.#undialable = undefined;
        this.#settle(renewal, errors.NoLeader);
      } else if (isHttpSilent && this.#ticks >= renewal.sendAtTick) {
        this.#byMessage(renewal);
      }
    }
  }

  /** Handles a lease renewal message from a peer (RENEW or RENEW_RESP). */
  receive({ type, from, context }: Message): void {
    const end = Math.min(context.length, ROWS_MAX * ROW_BYTES);
    for (let at = 0; at + ROW_BYTES <= end; at += ROW_BYTES) {
      const ticket = context.readBigUInt64BE(at);
      const value = context.readBigInt64BE(at + 8);
      if (type === MessageType.RENEW) this.#serve(from, ticket, value);
      else this.#answered(from, ticket, Number(value));
    }
  }

  /** Fails all pending renewals. Call it once heartbeats have stopped. */
  close(): void {
    for (const renewal of this.#pending.values()) this.#settle(renewal, errors.Stopped);
  }

  async #byHttp(renewal: Renewal): Promise<void> {
    renewal.failAtTick = Number.POSITIVE_INFINITY;
    this.#httpRequests += 1;
    const outcome: unknown = await this.#options.network
      .keepAlive(renewal.leader, renewal.leaseId)
      .catch((error: unknown) => error);
    this.#httpRequests -= 1;
    if (typeof outcome === "number" || outcome instanceof EtcdError) {
      this.#httpAnsweredTick = this.#ticks;
      this.#undialable = undefined;
      this.#settle(renewal, outcome);
    } else if (this.#pending.has(renewal.ticket)) {
      // The HTTP request did not reach the leader, so send the renewal as a Raft message.
      renewal.failAtTick = this.#ticks + SILENCE_TIMEOUT_TICKS;
      this.#byMessage(renewal);
    }
  }

  #byMessage(renewal: Renewal): void {
    renewal.sendAtTick = this.#ticks + REPEAT_TICKS;
    this.#send(MessageType.RENEW, renewal.leader, renewal.ticket, renewal.leaseId);
  }

  #serve(follower: bigint, ticket: bigint, leaseId: bigint): void {
    this.#options.renewHere(leaseId, {
      done: (ttlSeconds) =>
        this.#send(MessageType.RENEW_RESP, follower, ticket, BigInt(ttlSeconds)),
      // Send no response on failure. The follower resends the renewal, as after a lost message.
      refused: () => undefined,
    });
  }

  #answered(leader: bigint, ticket: bigint, ttlSeconds: number): void {
    const renewal = this.#pending.get(ticket);
    if (renewal?.leader !== leader) return;
    if (!renewal.isOverflow) this.#undialable = leader;
    this.#settle(renewal, ttlSeconds);
  }

  #settle({ ticket, result }: Renewal, outcome: number | EtcdError): void {
    this.#pending.delete(ticket);
    if (outcome instanceof EtcdError) result.reject(outcome);
    else result.resolve(outcome);
  }

  #send(type: number, to: bigint, ticket: bigint, value: bigint): void {
    const { id, network, repair, timers } = this.#options;
    const key = `${type} ${to}`;
    const rows = this.#gathered.get(key) ?? [];
    if (rows.length >= ROWS_MAX) return;
    const row = Buffer.alloc(ROW_BYTES);
    row.writeBigUInt64BE(ticket, 0);
    row.writeBigInt64BE(BigInt.asIntN(64, value), 8);
    if (rows.push(row) > 1) return;
    this.#gathered.set(key, rows);
    timers.after(GATHER_MS, () => {
      this.#gathered.delete(key);
      const message = { ...emptyRaftMessage(), type, from: id, to, context: Buffer.concat(rows) };
      if (repair.sends(message)) network.send(message);
    });
  }
}
