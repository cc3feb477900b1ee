/** Runs a function while a lock or leadership is held. Each acquisition uses a new lease. */
import { assert } from "#base";
import { Code } from "#errors";
import { waitAtMost } from "#io";
import { checkedOnRead, offAbort, onAbort, untilAborted } from "../abort.ts";
import { Contender } from "../contender.ts";
import { ClientError, isRefusal, shareAcrossCopies } from "../error.ts";
import { isTransient } from "../error-table.ts";
import { ClusterResetError } from "../cluster-reset.ts";
import { leftMsOf, type LeaseKeeper, tickMsFor } from "../keep-alive.ts";
import { valueOf } from "../kv-messages.ts";
import { CLEANUP_MS_MAX, HOLD_MARGIN_TICKS, HOLD_TTL_SECONDS_DEFAULT } from "../limits.ts";
import { LEAD, WITH_LOCK } from "../option-rules.ts";
import { Session } from "../session.ts";
import { type Compare, compare } from "../txn.ts";
import type { Bytes, KeyValue } from "../types.ts";
import type { RecipeClient } from "../recipe-client.ts";
import { scopeOf } from "./context.ts";
import { checkTtl } from "./expiring-put.ts";
import { OutcomeUnknownError } from "./outcome.ts";

/** The argument of a function that runs under {@link Client.withLock} or {@link Election.lead}. */
export interface Hold {
  /**
   * Aborted before the lease can expire, even if the client is cut off or the process was paused.
   * Also aborted when the client learns that the key was deleted or the cluster was restored, and
   * once the function has ended.
   */
  readonly signal: AbortSignal;
  /** The fencing token, which is greater than that of every earlier holder. */
  readonly token: number;
  /** A condition for transactions, which is true only while this holder has the lock. */
  readonly fence: Compare;
}

/** Options of {@link Client.withLock}. */
export interface WithLockOptions {
  /** Ends the wait with "context canceled". It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /** How long the lock outlasts a holder that has died or is cut off. Default 15. */
  readonly ttlSeconds?: number | undefined;
  /** Does not wait: rejects with the error `Locked` if the lock is taken. */
  readonly tryOnly?: boolean | undefined;
}

/** Options of {@link Election.lead}. */
export interface LeadOptions {
  /** Ends the candidacy. A leader's signal is aborted, and it resigns when its function ends. */
  readonly signal?: AbortSignal | undefined;
  /** How long the leadership outlasts a leader that has died or is cut off. Default 15. */
  readonly ttlSeconds?: number | undefined;
  /** Called after each failed campaign and lost leadership, before the next campaign. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** A lock or a leadership may have passed to another client. `cause` says why. */
export class LockLostError extends ClientError {
  override readonly name = "LockLostError";
  /** Why the lock or leadership was lost. */
  override readonly cause: Error;

  /** Creates the error for the lock or election `name`. */
  constructor(name: Bytes, cause: Error) {
    super(Code.ABORTED, `"${String(valueOf(name))}" is no longer held: ${cause.message}`);
    this.cause = cause;
  }
}

shareAcrossCopies(LockLostError, "LockLostError");

type Work<T> = (hold: Hold) => T | Promise<T>;

/** One acquisition of a lock or leadership, with its lease and key, from queuing to release. */
class Tenure {
  readonly #context: RecipeClient;
  readonly #name: Bytes;
  readonly #keeper: LeaseKeeper;
  readonly #contender: Contender;
  readonly #control = new AbortController();
  #isOver = false;
  loss: LockLostError | undefined = undefined;

  private constructor(context: RecipeClient, name: Bytes, keeper: LeaseKeeper) {
    this.#context = context;
    this.#name = name;
    this.#keeper = keeper;
    const session = new Session(context.lease, keeper);
    this.#contender = new Contender(context, session, name, (pair) => refuseData(name, pair));
  }

  /**
   * Queues for the lock or election, and resolves once it is held. Resolves to undefined if the
   * place in the queue was lost; the caller may then queue again.
   */
  static async acquire(
    context: RecipeClient,
    name: Bytes,
    value: Bytes | undefined,
    options: WithLockOptions & { readonly signal: AbortSignal },
    onError?: (error: unknown) => void,
  ): Promise<Tenure | undefined> {
    const { signal, ttlSeconds = HOLD_TTL_SECONDS_DEFAULT } = options;
    checkTtl(ttlSeconds);
    const keeper = await context.lease.grantKept(ttlSeconds, { signal, isRepeatable: true });
    const tenure = new Tenure(context, name, keeper);
    try {
      // On abort, do not wait for a write in flight: revoking the lease undoes or prevents it.
      await untilAborted(tenure.#contender.acquire(value, options), signal);
      tenure.#check();
      if (tenure.loss !== undefined) throw tenure.loss;
      return tenure;
    } catch (error) {
      await tenure.#release();
      const isLost = error instanceof LockLostError || isRefusal(error, "SessionExpired");
      const mayPass = isTransient(context.core.meaningOf(error).remedy);
      if (!isLost && !mayPass && !(error instanceof ClusterResetError)) throw error;
      if (!signal.aborted) onError?.(error);
      return undefined;
    }
  }

  /**
   * Runs `work`, then releases the lock. `stop` aborts the work's signal without reporting a loss.
   */
  async run<T>(work: Work<T>, stop?: AbortSignal): Promise<T> {
    const { key, revision } = this.#contender;
    assert(revision > 0 && !this.#isOver, "a function was run without its lock");
    const { lost } = this.#keeper;
    const ticker = this.#context.core.timers.every(tickMsFor(this.#keeper), () => this.#check());
    const onStop = (): void => this.#control.abort(stop?.reason);
    onAbort(stop, onStop);
    lost.addEventListener("abort", () => {
      ticker.cancel();
      this.#check();
    });
    this.#contender.follow().catch((error: unknown) => this.#lose(error as Error));
    try {
      stop?.throwIfAborted();
      const signal = checkedOnRead(this.#control.signal, () => this.#check());
      signal.throwIfAborted();
      const fence = compare.createRevision(key, "=", revision);
      return await work({ signal, token: revision, fence });
    } catch (error) {
      // If the work failed only because the lost lock aborted its signal, throw the loss itself.
      // Node.js functions wrap the abort reason in an AbortError, and client calls report
      // CANCELLED.
      const isWrapped = error instanceof Error && error.cause === this.loss;
      const isCancelled = error instanceof ClientError && error.code === Code.CANCELLED;
      throw this.loss !== undefined && (isWrapped || isCancelled) ? this.loss : error;
    } finally {
      ticker.cancel();
      offAbort(stop, onStop);
      this.#check();
      await this.#release();
    }
  }

  #check(): void {
    const { lost } = this.#keeper;
    if (lost.aborted) this.#lose(lost.reason as Error);
    else if (leftMsOf(this.#keeper) <= HOLD_MARGIN_TICKS * tickMsFor(this.#keeper)) {
      this.#lose(new Error("its lease was not renewed in time"));
    }
  }

  #lose(cause: Error): void {
    if (this.#isOver || this.loss !== undefined) return;
    this.loss = new LockLostError(this.#name, cause);
    this.#control.abort(this.loss);
  }

  /**
   * Releases the lock by revoking its lease. Waits only briefly, but retries in the background
   * until the cluster responds. Relying on expiry would block the queue for a full TTL after an
   * outage, because the server then restarts every TTL.
   */
  async #release(): Promise<void> {
    this.#isOver = true;
    this.#control.abort(new LockLostError(this.#name, new Error("it was released")));
    const revoked = this.#contender.session.close({ isRepeatable: true, timeoutMs: Infinity });
    // Ignore a failed revocation, which must not hide the work's result. The lease will expire.
    await waitAtMost(this.#context.core.timers, CLEANUP_MS_MAX, Promise.allSettled([revoked]));
  }
}

/**
 * Throws if a key in the queue has no lease. Such a key is ordinary data, not a contender, and
 * would block the queue forever.
 */
function refuseData(name: Bytes, { key, lease }: KeyValue): void {
  if (lease !== 0n) return;
  const problem =
    `cannot acquire "${String(valueOf(name))}": ` +
    `the key "${String(key)}" is under its name and never expires`;
  throw new ClientError(
    Code.INVALID_ARGUMENT,
    `${problem}; use a name with no other keys under it, or delete the key`,
  );
}

export async function withLock<T>(
  context: RecipeClient,
  name: Bytes,
  work: Work<T>,
  options: WithLockOptions,
): Promise<T> {
  WITH_LOCK.check(options);
  const { core } = context;
  const scope = scopeOf(core, options.signal);
  const { signal } = scope;
  const backoff = core.backoff();
  try {
    for (; ; await backoff.take(signal)) {
      signal.throwIfAborted();
      const tenure = await Tenure.acquire(context, name, undefined, { ...options, signal });
      if (tenure === undefined) continue;
      const result = await tenure.run(work);
      if (tenure.loss !== undefined) throw tenure.loss;
      return result;
    }
  } finally {
    scope.abort();
  }
}

export async function lead(
  context: RecipeClient,
  name: Bytes,
  value: Bytes,
  work: Work<unknown>,
  options: LeadOptions,
): Promise<void> {
  LEAD.check(options);
  const { ttlSeconds, onError } = options;
  const { core } = context;
  const scope = scopeOf(core, options.signal);
  const { signal } = scope;
  const backoff = core.backoff();
  try {
    for (; !signal.aborted; await backoff.take(signal)) {
      let tenure: Tenure | undefined;
      try {
        tenure = await Tenure.acquire(context, name, value, { ttlSeconds, signal }, onError);
        if (tenure === undefined) continue;
        backoff.reset();
        await tenure.run(work, signal);
        if (tenure.loss === undefined) return;
        throw tenure.loss;
      } catch (error) {
        if (signal.aborted && (tenure === undefined || isAbort(error))) return;
        const isRefused = core.meaningOf(error).remedy === "stop";
        if (tenure === undefined ? isRefused : tenure.loss === undefined) throw error;
        onError?.(error);
      }
    }
  } finally {
    scope.abort();
  }
}

/** Whether `error` is how a call reports that its signal was aborted or its client closed. */
function isAbort(error: unknown): boolean {
  if (error instanceof OutcomeUnknownError) return isAbort(error.cause);
  if (error instanceof ClientError)
    return error instanceof LockLostError || error.code === Code.CANCELLED;
  return error instanceof Error && error.name === "AbortError";
}
