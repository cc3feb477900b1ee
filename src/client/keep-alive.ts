/**
 * Renews leases, all on one stream, each after a third of its time to live. A lease is lost when
 * the server says that it does not know it, or when its time has passed without an answer.
 *
 * That time counts from when the grant or the renewal was sent. The server's began later, so `lost`
 * comes before another can hold what hangs on the lease.
 */
import { errors } from "../errors/index.ts";
import type { Timer } from "../io/index.ts";
import type { Core } from "./core.ts";
import type { DuplexCall } from "./duplex.ts";
import { ClientError, closing } from "./error.ts";
import { LEASE_TICK_MS } from "./limits.ts";
import { STREAMS } from "./methods.ts";
import { Rest } from "./rest.ts";
import type { LeaseKeepAliveResponse } from "./types.ts";

export interface KeepAliveOptions {
  /** What the lease still has, if known: how long to hope for the first answer. */
  readonly ttlSeconds?: number | undefined;
  /** After each renewal. */
  readonly onRenewed?: ((response: LeaseKeepAliveResponse) => void) | undefined;
}

/** A lease that is being renewed. */
export interface LeaseKeeper {
  readonly id: bigint;
  /**
   * Aborted when the lease is no longer renewed and may be gone: its `reason` is the ClientError
   * that says why. Not by `stop`.
   */
  readonly lost: AbortSignal;
  /** Renews no more; the lease lives until its time has passed. */
  stop(): void;
}

/** Hoped for while it is not known what the time to live is. */
const FIRST_ANSWER_MS = 10_000;

class Keeper implements LeaseKeeper {
  readonly id: bigint;
  readonly onRenewed: KeepAliveOptions["onRenewed"];
  /** When to ask next, and when to give up. */
  askMs: number;
  deadlineMs: number;
  /** Asked on this stream, and not answered yet. */
  isOwed = false;
  readonly #lost = new AbortController();
  readonly #remove: (keeper: Keeper) => void;

  constructor(
    id: bigint,
    { ttlSeconds, onRenewed }: KeepAliveOptions,
    fromMs: number,
    remove: (keeper: Keeper) => void,
  ) {
    this.id = id;
    this.onRenewed = onRenewed;
    this.askMs = fromMs;
    this.deadlineMs = fromMs + (ttlSeconds === undefined ? FIRST_ANSWER_MS : ttlSeconds * 1000);
    this.#remove = remove;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** On a new stream. */
  askAnew(nowMs: number): void {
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

export class KeepAliveHub {
  readonly #core: Core;
  readonly #rest: Rest;
  readonly #keepers = new Map<bigint, Set<Keeper>>();
  #stream: DuplexCall<{ id: bigint }, LeaseKeepAliveResponse> | undefined = undefined;
  /** When the renewals of each lease were sent that this stream has not answered, in order. */
  #sentMs = new Map<bigint, number[]>();
  #abort = new AbortController();
  #ticker: Timer | undefined = undefined;
  #isRunning = false;

  constructor(core: Core) {
    this.#core = core;
    this.#rest = new Rest(core.timers, core.options.jitter);
  }

  /** `fromMs`: when the lease's time began. */
  keep(
    id: bigint,
    options: KeepAliveOptions,
    fromMs = this.#core.clock.monotonicMs(),
  ): LeaseKeeper {
    const keeper = new Keeper(id, options, fromMs, (gone) => this.#remove(gone));
    if (this.#core.isClosed) {
      keeper.lose(closing());
      return keeper;
    }
    const others = this.#keepers.get(id);
    if (others === undefined) this.#keepers.set(id, new Set([keeper]));
    else others.add(keeper);
    this.#ticker ??= this.#core.timers.every(LEASE_TICK_MS, () => this.#tick());
    if (!this.#isRunning) void this.#run();
    else this.#tick();
    return keeper;
  }

  #remove(keeper: Keeper): void {
    const others = this.#keepers.get(keeper.id);
    others?.delete(keeper);
    if (others?.size === 0) this.#keepers.delete(keeper.id);
    if (this.#keepers.size === 0) this.#stop();
  }

  #stop(): void {
    this.#ticker?.cancel();
    this.#ticker = undefined;
    this.#abort.abort();
    this.#abort = new AbortController();
    this.#rest.end();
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
      const error = await this.#once(this.#abort.signal);
      this.#stream = undefined;
      if (this.#keepers.size === 0) break;
      if (this.#core.isTokenRefused(error)) await this.#core.login().catch(() => undefined);
      await this.#rest.take();
    }
    this.#isRunning = false;
  }

  async #once(signal: AbortSignal): Promise<ClientError> {
    let endpoint: string | undefined;
    try {
      const options = { signal, requireLeader: true };
      const stream = await this.#core.stream(STREAMS.leaseKeepAlive, options);
      endpoint = stream.endpoint;
      this.#stream = stream;
      this.#sentMs = new Map();
      const nowMs = this.#core.clock.monotonicMs();
      for (const keepers of this.#keepers.values()) {
        for (const keeper of keepers) keeper.askAnew(nowMs);
      }
      this.#tick();
      for await (const response of stream) {
        this.#rest.reset();
        this.#receive(response);
      }
    } catch (error) {
      return this.#core.streamFailed(error, endpoint);
    }
    return closing();
  }

  /** Asks for those whose turn it is, and gives up those whose time has passed. */
  #tick(): void {
    const nowMs = this.#core.clock.monotonicMs();
    let isSilent = false;
    for (const [id, keepers] of this.#keepers) {
      let isDue = false;
      for (const keeper of keepers) {
        // The next look would come too late.
        if (nowMs + LEASE_TICK_MS >= keeper.deadlineMs) {
          keeper.lose(new ClientError(errors.LeaseNotFound.code, NOT_RENEWED));
        } else if (nowMs >= keeper.askMs) {
          isDue = true;
          isSilent ||= keeper.isOwed;
          keeper.isOwed = true;
          // Asked again after as long, if no answer comes.
          keeper.askMs = nowMs + Math.max((keeper.deadlineMs - nowMs) / 3, LEASE_TICK_MS);
        }
      }
      if (isDue) this.#ask(id, nowMs);
    }
    if (isSilent) this.#leave();
  }

  /** A member that owes an answer when it is asked anew may be frozen; another may be in time. */
  #leave(): void {
    const { balancer } = this.#core;
    if (this.#stream === undefined || balancer.size === 1) return;
    balancer.suspect(balancer.linkOf(this.#stream.endpoint));
    this.#stream.cancel();
  }

  #ask(id: bigint, nowMs: number): void {
    if (this.#stream === undefined) return;
    this.#sentMs.set(id, [...(this.#sentMs.get(id) ?? []), nowMs]);
    this.#stream.send({ id }).catch(() => undefined);
  }

  /** When the renewal was sent that is answered now. */
  #answered(id: bigint): number | undefined {
    const [sentMs, ...others] = this.#sentMs.get(id) ?? [];
    if (others.length > 0) this.#sentMs.set(id, others);
    else this.#sentMs.delete(id);
    return sentMs;
  }

  #receive(response: LeaseKeepAliveResponse): void {
    const sentMs = this.#answered(response.id);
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
      keeper.deadlineMs = sentMs + ttlMs;
      keeper.askMs = sentMs + ttlMs / 3;
      // What it throws is not ours: it must not end the stream.
      queueMicrotask(() => keeper.onRenewed?.(response));
    }
  }
}

const NOT_RENEWED = "the lease was not renewed within its time to live";
