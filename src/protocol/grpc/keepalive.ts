/**
 * Keepalive for one connection: pinging an idle peer (FR-06), and limiting how often a client may
 * ping (FR-05). The caller supplies monotonic times in milliseconds.
 */

/** The keepalive settings of a connection. `KEEPALIVE_DEFAULT` has etcd's default values. */
export interface KeepaliveOptions {
  /** Idle time after which the peer is pinged. Infinity disables pings. */
  readonly timeMs: number;
  /** The connection is dropped if nothing arrives for this long after a ping. */
  readonly timeoutMs: number;
  /** Minimum interval between client PINGs. Three violations in a row cause `too_many_pings`. */
  readonly minTimeMs: number;
  /** Whether a client may ping while it has no open stream. */
  readonly permitWithoutStream: boolean;
}

export const KEEPALIVE_DEFAULT: KeepaliveOptions = {
  timeMs: 2 * 60 * 60 * 1000,
  timeoutMs: 20_000,
  minTimeMs: 5_000,
  permitWithoutStream: false,
};

/** How many too-frequent PINGs in a row are tolerated, as in grpc-go. */
const PING_STRIKES_MAX = 2;
/**
 * A ping is accepted after this share of the minimum interval, because network jitter can make a
 * punctual ping look early.
 */
const PING_TOLERANCE = 0.9;
/** Minimum ping interval of a client without streams, unless `permitWithoutStream` is set. */
const IDLE_PING_MS = 2 * 60 * 60 * 1000;

export class Keepalive {
  readonly #options: KeepaliveOptions;
  #strikes = 0;
  #lastPingMs = Number.NEGATIVE_INFINITY;
  /** When our unanswered PING was sent; -1 if no PING is outstanding. */
  #pingSentMs = -1;

  constructor(options: KeepaliveOptions) {
    this.#options = options;
  }

  /**
   * Records a client PING, and returns false if the client pings too often. `hasSent` is true if we
   * have sent headers or data since the previous PING. The PING may then be a bandwidth probe, and
   * is always allowed.
   */
  allowsPing(nowMs: number, streamCount: number, hasSent: boolean): boolean {
    const sinceMs = nowMs - this.#lastPingMs;
    this.#lastPingMs = nowMs;
    if (hasSent) {
      this.#strikes = 0;
      return true;
    }
    const isIdle = streamCount === 0 && !this.#options.permitWithoutStream;
    const isEarly = sinceMs < (isIdle ? IDLE_PING_MS : this.#options.minTimeMs * PING_TOLERANCE);
    // Only consecutive early pings count: a stall makes one ping late and the next look early.
    this.#strikes = isEarly ? this.#strikes + 1 : 0;
    return this.#strikes <= PING_STRIKES_MAX;
  }

  /**
   * The earliest time at which `tick` may have work to do. `receivedMs` is when bytes last arrived.
   */
  dueMs(receivedMs: number): number {
    return this.#pingSentMs >= 0 ? this.#pingSentMs : receivedMs + this.#options.timeMs;
  }

  /** Returns the action that is due. `receivedMs` is when bytes last arrived. */
  tick(nowMs: number, receivedMs: number): "nothing" | "ping" | "dead" {
    if (this.#pingSentMs >= 0) {
      if (receivedMs >= this.#pingSentMs) this.#pingSentMs = -1;
      else return nowMs - this.#pingSentMs >= this.#options.timeoutMs ? "dead" : "nothing";
    }
    if (nowMs - receivedMs < this.#options.timeMs) return "nothing";
    this.#pingSentMs = nowMs;
    return "ping";
  }
}
