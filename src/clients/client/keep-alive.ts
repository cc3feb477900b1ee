/**
 * Renews all of a client's leases on one stream, each after a third of its TTL. A lease is lost
 * when the server does not know it, or when its TTL runs out without a response.
 *
 * The TTL counts from when the grant or renewal was sent. The server starts counting later, so the
 * lease's `lost` signal fires before another client can acquire a lock that depends on the lease.
 *
 * If the user lacks permission to renew one lease, the server ends the whole stream without saying
 * which lease it was. The leases with unanswered renewals are then renewed by separate calls, and
 * each returns to the stream once such a call succeeds.
 */
import { errorText } from "#base";
import { Code, errors } from "#errors";
import type { Clock, Timer } from "#io";
import { limitArguments } from "./arguments.ts";
import type { Core } from "./core.ts";
import type { DuplexCall } from "./duplex.ts";
import { ClientError, closing } from "./error.ts";
import { LEASE_TICK_MS, LEASE_TICKS_MIN } from "./limits.ts";
import type { UnaryMethod } from "./method.ts";
import { STREAMS } from "./methods.ts";
import type { Backoff } from "./backoff.ts";
import type { LeaseKeepAliveResponse } from "./types.ts";

/** Options of {@link Lease.keepAlive}. */
export interface KeepAliveOptions {
  /** The lease's remaining TTL, if known: how long to wait for the first renewal. */
  readonly ttlSeconds?: number | undefined;
  /** Called after each successful renewal. */
  readonly onRenewed?: ((response: LeaseKeepAliveResponse) => void) | undefined;
}

/** A lease that is being renewed. */
export interface LeaseKeeper {
  /** The ID of the lease. */
  readonly id: bigint;
  /**
   * Aborted when renewal has failed and the lease may have expired. Its `reason` is a ClientError.
   * `stop` does not abort it.
   */
  readonly lost: AbortSignal;
  /** Stops renewing. The lease remains until its TTL runs out. */
  stop(): void;
}

/** How long to wait for the first renewal when the TTL is unknown. */
const FIRST_RESPONSE_MS = 10_000;

/**
 * The streaming method LeaseKeepAlive, declared as a unary method. A single renewal then gets the
 * same retries as a read.
 */
export const RENEW_ONCE: UnaryMethod<{ id: bigint }, LeaseKeepAliveResponse> = {
  ...STREAMS.leaseKeepAlive,
  repeat: "read",
};

class Keeper implements LeaseKeeper {
  readonly id: bigint;
  readonly clock: Clock;
  readonly onRenewed: KeepAliveOptions["onRenewed"];
  /** Monotonic times at which to send the next renewal, and to declare the lease lost. */
  askMs: number;
  deadlineMs: number;
  /** How often the lease must be checked, so that a short TTL leaves time for its renewal. */
  tickMs: number;
  /** The longest time between renewals, if that is less than a third of the TTL. */
  periodMs = Number.POSITIVE_INFINITY;
  /** Whether a renewal was sent on the current stream and has no response yet. */
  isOwed = false;
  readonly #lost = new AbortController();
  readonly #remove: (keeper: Keeper) => void;

  constructor(
    id: bigint,
    { ttlSeconds, onRenewed }: KeepAliveOptions,
    fromMs: number,
    clock: Clock,
    remove: (keeper: Keeper) => void,
  ) {
    this.clock = clock;
    this.id = id;
    this.onRenewed = onRenewed;
    this.askMs = fromMs;
    this.deadlineMs = fromMs + (ttlSeconds === undefined ? FIRST_RESPONSE_MS : ttlSeconds * 1000);
    this.tickMs = tickMsOf(ttlSeconds);
    this.#remove = remove;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Makes a renewal due at once. Called for each new stream. */
  renewNow(nowMs: number): void {
    this.askMs = nowMs;
    this.isOwed = false;
  }

  lose(error: ClientError): void {
    this.#remove(this);
    this.#lost.abort(error);
  }

  stop(): void {
    this.#remove(this);
  }
}

limitArguments("keeper", Keeper.prototype, { only: ["stop"] });

/**
 * Returns how often to check whether a lease with this TTL is due for renewal or has expired. A TTL
 * of less than a second is treated as one second.
 */
function tickMsOf(ttlSeconds = Number.POSITIVE_INFINITY): number {
  return Math.min(LEASE_TICK_MS, (Math.max(ttlSeconds, 1) * 1000) / LEASE_TICKS_MIN);
}

/** Returns how often the client checks whether this lease is due for renewal or has expired. */
export function tickMsFor(keeper: LeaseKeeper): number {
  return keeper instanceof Keeper ? keeper.tickMs : LEASE_TICK_MS;
}

/** How much longer the lease is certain to last, unless it is revoked. */
export function leftMsOf(keeper: LeaseKeeper): number {
  return keeper instanceof Keeper ? keeper.deadlineMs - keeper.clock.monotonicMs() : 0;
}

/** Renews the lease at least this often from now on. */
export function renewEvery(keeper: LeaseKeeper, periodMs: number): void {
  if (!(keeper instanceof Keeper)) return;
  keeper.periodMs = periodMs;
  keeper.askMs = Math.min(keeper.askMs, keeper.clock.monotonicMs() + periodMs);
}

export class KeepAliveHub {
  readonly #core: Core;
  readonly #clock: Clock;
  readonly #backoff: Backoff;
  readonly #keepers = new Map<bigint, Set<Keeper>>();
  #stream: DuplexCall<{ id: bigint }, LeaseKeepAliveResponse> | undefined = undefined;
  /** Send times of each lease's pending renewals on this stream, oldest first. */
  #sentMs = new Map<bigint, number[]>();
  /** Leases that are renewed by separate calls instead of the stream, with their last errors. */
  readonly #isolated = new Map<bigint, string>();
  #abort = new AbortController();
  #ticker: Timer | undefined = undefined;
  #tickMs = LEASE_TICK_MS;
  /** Why the last stream failed. Cleared when a renewal succeeds. */
  #failure: ClientError | undefined = undefined;
  #isRunning = false;

  /**
   * `clock` should keep counting while this machine is suspended, because leases keep expiring on
   * the server.
   */
  constructor(core: Core, clock = core.clock) {
    this.#clock = clock;
    this.#core = core;
    this.#backoff = core.backoff();
  }

  /** Starts renewing a lease. `fromMs` is the monotonic time from which its TTL counts. */
  keep(id: bigint, options: KeepAliveOptions, fromMs = this.#clock.monotonicMs()): LeaseKeeper {
    const keeper = new Keeper(id, options, fromMs, this.#clock, (gone) => this.#remove(gone));
    if (this.#core.isClosed) {
      keeper.lose(closing());
      return keeper;
    }
    const others = this.#keepers.get(id);
    if (others === undefined) this.#keepers.set(id, new Set([keeper]));
    else others.add(keeper);
    this.#tickFor(keeper);
    if (!this.#isRunning) void this.#run();
    else this.#tick();
    return keeper;
  }

  #tickFor({ tickMs }: Keeper): void {
    if (this.#ticker !== undefined && this.#tickMs <= tickMs) return;
    this.#ticker?.cancel();
    this.#tickMs = tickMs;
    this.#ticker = this.#core.timers.every(tickMs, () => this.#tick());
  }

  #remove(keeper: Keeper): void {
    const others = this.#keepers.get(keeper.id);
    others?.delete(keeper);
    if (others?.size === 0) {
      this.#keepers.delete(keeper.id);
      this.#isolated.delete(keeper.id);
    }
    if (this.#keepers.size === 0) this.#stop();
  }

  #stop(): void {
    this.#ticker?.cancel();
    this.#ticker = undefined;
    this.#abort.abort();
    this.#abort = new AbortController();
  }

  close(): void {
    this.#loseAll(closing());
    this.#stop();
  }

  #loseAll(error: ClientError): void {
    for (const keepers of this.#keepers.values()) {
      for (const keeper of keepers) keeper.lose(error);
    }
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#keepers.size > 0) {
      await this.#runStream(this.#abort.signal);
      this.#stream = undefined;
      // Retry with a new stream. A lease is lost only when its TTL ends or the server reports it
      // missing, not when a stream fails.
      if (this.#keepers.size === 0) break;
      await this.#backoff.take(this.#abort.signal);
    }
    this.#isRunning = false;
  }

  async #runStream(signal: AbortSignal): Promise<void> {
    try {
      const options = { signal, requireLeader: true, isResumed: true };
      const stream = await this.#core.stream(STREAMS.leaseKeepAlive, options);
      this.#stream = stream;
      this.#sentMs = new Map();
      const nowMs = this.#clock.monotonicMs();
      for (const keepers of this.#keepers.values()) {
        for (const keeper of keepers) keeper.renewNow(nowMs);
      }
      this.#tick();
      for await (const response of stream) {
        this.#backoff.reset();
        this.#failure = undefined;
        this.#receive(response, this.#takeSentMs(response.id));
      }
    } catch (error) {
      const failure = this.#core.streamFailed(error, this.#stream);
      if (failure.code !== Code.CANCELLED) this.#failure = failure;
      if (failure.code !== Code.PERMISSION_DENIED) return;
      for (const id of this.#sentMs.keys()) {
        if (this.#keepers.has(id)) this.#isolated.set(id, failure.message);
      }
    }
  }

  async #renewAlone(id: bigint, sentMs: number): Promise<void> {
    try {
      const options = { signal: this.#abort.signal, requireLeader: true };
      this.#receive(await this.#core.unary(RENEW_ONCE, { id }, options), sentMs);
      this.#isolated.delete(id);
    } catch (error) {
      if (this.#isolated.has(id)) this.#isolated.set(id, errorText(error));
    }
  }

  /** Sends the renewals that are due, and declares expired leases lost. */
  #tick(): void {
    const nowMs = this.#clock.monotonicMs();
    let isSilent = false;
    for (const [id, keepers] of this.#keepers) {
      let isDue = false;
      for (const keeper of keepers) {
        // Report the loss now if the lease would expire before the next periodic check.
        if (nowMs + keeper.tickMs >= keeper.deadlineMs) {
          const detail = this.#isolated.get(id) ?? this.#failure?.message;
          keeper.lose(new ClientError(errors.LeaseNotFound.code, NOT_RENEWED, { detail }));
        } else if (nowMs >= keeper.askMs) {
          isDue = true;
          isSilent ||= keeper.isOwed && !this.#isolated.has(id);
          keeper.isOwed = true;
          // Without a response, resend after a third of the remaining time.
          keeper.askMs = nowMs + Math.max((keeper.deadlineMs - nowMs) / 3, keeper.tickMs);
        }
      }
      if (isDue) this.#sendRenewal(id, nowMs);
    }
    if (isSilent) this.#switchEndpoint();
  }

  /** Moves the stream to another endpoint, since this member left a renewal unanswered. */
  #switchEndpoint(): void {
    const { balancer } = this.#core;
    if (this.#stream === undefined || balancer.size === 1) return;
    balancer.suspect(balancer.linkOf(this.#stream.endpoint));
    this.#stream.cancel();
  }

  #sendRenewal(id: bigint, nowMs: number): void {
    if (this.#isolated.has(id)) return void this.#renewAlone(id, nowMs);
    if (this.#stream === undefined) return;
    this.#sentMs.set(id, [...(this.#sentMs.get(id) ?? []), nowMs]);
    this.#stream.send({ id }).catch(() => undefined);
  }

  /** Removes the lease's oldest pending renewal and returns its send time. */
  #takeSentMs(id: bigint): number | undefined {
    const [sentMs, ...others] = this.#sentMs.get(id) ?? [];
    if (others.length > 0) this.#sentMs.set(id, others);
    else this.#sentMs.delete(id);
    return sentMs;
  }

  #receive(response: LeaseKeepAliveResponse, sentMs: number | undefined): void {
    const keepers = this.#keepers.get(response.id);
    if (keepers === undefined || sentMs === undefined) return;
    const { LeaseNotFound } = errors;
    for (const keeper of keepers) {
      if (response.ttlSeconds <= 0) {
        keeper.lose(new ClientError(LeaseNotFound.code, LeaseNotFound.message));
        continue;
      }
      const ttlMs = response.ttlSeconds * 1000;
      keeper.isOwed = false;
      keeper.tickMs = tickMsOf(response.ttlSeconds);
      this.#tickFor(keeper);
      keeper.deadlineMs = sentMs + ttlMs;
      keeper.askMs = sentMs + Math.min(ttlMs / 3, keeper.periodMs);
      // Deferred, so that an exception in the callback cannot end the stream.
      queueMicrotask(() => keeper.onRenewed?.(response));
    }
  }
}

const NOT_RENEWED = "the lease was not renewed within its time to live";
