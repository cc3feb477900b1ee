/** Runs a function while a lock or leadership is held. Each acquisition uses a new lease. */
import { assert } from "#base";
import { Code } from "#errors";
import { waitAtMost } from "#io";
import { checkedOnRead, offAbort, onAbort, untilAborted } from "../abort.ts";
import { optionsReader, readFlag, readFunction, readPositive } from "../arguments.ts";
import { Contender, keyGone } from "../contender.ts";
import { ClientError, isRefusal } from "../error.ts";
import { isTransient } from "../error-table.ts";
import { ClusterResetError } from "../cluster-reset.ts";
import { leftMsOf, type LeaseKeeper, tickMsFor } from "../keep-alive.ts";
import { CLEANUP_MS_MAX, HOLD_MARGIN_TICKS, HOLD_TTL_SECONDS_DEFAULT } from "../limits.ts";
import { LockLostError } from "../lock-lost.ts";
import { WAIT } from "../option-rules.ts";
import { Session } from "../session.ts";
import type { Compare, KeyValue } from "../types.ts";
import type { RecipeClient } from "../recipe-client.ts";
import { FINISHED, scopeOf, within } from "./context.ts";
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
  /** A condition that is true only while this holder has the lock, for the `fence` option. */
  readonly fence: Compare;
}

/** Options of {@link Client.withLock}. */
export interface WithLockOptions {
  /** Ends the wait with "context canceled". It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /** Limits the wait for the lock, but not the work. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** How long the lock outlasts a holder that has died or is cut off. Default 15. */
  readonly ttlSeconds?: number | undefined;
  /** Does not wait: rejects with the error `Locked` if the lock is taken. */
  readonly tryOnly?: boolean | undefined;
}

/** Options of {@link Election.lead}. */
export interface LeadOptions {
  /** Ends the candidacy. A leader's signal is aborted, and it resigns when its function ends. */
  readonly signal?: AbortSignal | undefined;
  /** Rejects if a wait to be elected, or elected again, takes this long. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** How long the leadership outlasts a leader that has died or is cut off. Default 15. */
  readonly ttlSeconds?: number | undefined;
  /** Called after each failed campaign and lost leadership, before the next campaign. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

const HOLD = { ...WAIT, ttlSeconds: readPositive };
export const readWithLockOptions = optionsReader<WithLockOptions>({ ...HOLD, tryOnly: readFlag });
export const readLeadOptions = optionsReader<LeadOptions>({ ...HOLD, onError: readFunction });

type Work<T> = (hold: Hold) => T | Promise<T>;

/** One acquisition of a lock or leadership, with its lease and key, from queuing to release. */
class Tenure {
  readonly #context: RecipeClient;
  readonly #name: Buffer;
  readonly #keeper: LeaseKeeper;
  readonly #contender: Contender;
  readonly #control = new AbortController();
  #isOver = false;
  loss: LockLostError | undefined = undefined;

  private constructor(context: RecipeClient, name: Buffer, keeper: LeaseKeeper) {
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
    name: Buffer,
    value: Buffer | undefined,
    options: WithLockOptions & { readonly signal: AbortSignal },
    onError?: (error: unknown) => void,
  ): Promise<Tenure | undefined> {
    const { signal, timeoutMs, ttlSeconds = HOLD_TTL_SECONDS_DEFAULT } = options;
    const grant = { signal, timeoutMs, isRepeatable: true };
    const keeper = await context.lease.grantKept(ttlSeconds, grant);
    const tenure = new Tenure(context, name, keeper);
    try {
      // On abort, do not wait for a write in flight: revoking the lease undoes or prevents it.
      await untilAborted(tenure.#contender.acquire(value, options), signal);
      tenure.#check();
      if (tenure.loss !== undefined) throw tenure.loss;
      return tenure;
    } catch (error) {
      await tenure.release();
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
    const { fence, revision } = this.#contender;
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
      return await work({ signal, token: revision, fence });
    } catch (error) {
      const refusal = error instanceof OutcomeUnknownError ? error.cause : error;
      if (refusal instanceof LockLostError && refusal.fence === fence) this.#lose(refusal.cause);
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
      await this.release(this.loss === undefined);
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
   * outage, because the server then restarts every TTL. With `confirms`, it first checks for a loss
   * that the watch has not reported yet.
   */
  async release(confirms = false): Promise<void> {
    this.#isOver = true;
    this.#control.abort(new LockLostError(this.#name, new Error("it was released")));
    const revoke = (): Promise<void> =>
      this.#contender.session.close({ isRepeatable: true, timeoutMs: Infinity });
    const revoked = confirms ? this.#confirm().then(revoke, revoke) : revoke();
    // Ignore a failed revocation, which must not hide the work's result. The lease will expire.
    await waitAtMost(this.#context.core.timers, CLEANUP_MS_MAX, Promise.allSettled([revoked]));
  }

  /**
   * Records a loss if the key is gone. A revocation does not show that, and a deletion that is sent
   * twice would miss the key too. If the read fails, the unexpired lease is the only evidence.
   */
  async #confirm(): Promise<void> {
    const { key, revision } = this.#contender;
    const { kvs } = await this.#context.store.get(key, { timeoutMs: CLEANUP_MS_MAX });
    if (kvs[0]?.createRevision !== revision) this.loss = new LockLostError(this.#name, keyGone());
  }
}

/**
 * Throws if a key in the queue has no lease. Such a key is ordinary data, not a contender, and
 * would block the queue forever.
 */
function refuseData(name: Buffer, { key, lease }: KeyValue): void {
  if (lease !== 0n) return;
  const problem =
    `cannot acquire "${String(name)}": ` +
    `the key "${String(key)}" is under its name and never expires`;
  throw new ClientError(
    Code.INVALID_ARGUMENT,
    `${problem}; use a name with no other keys under it, or delete the key`,
  );
}

/** Queues until the lock is held. With `onError`, only a refusal ends the attempts. */
function acquire(
  context: RecipeClient,
  name: Buffer,
  value: Buffer | undefined,
  options: WithLockOptions,
  onError?: (error: unknown) => void,
): Promise<Tenure> {
  const { core } = context;
  const wait = async (signal: AbortSignal): Promise<Tenure> => {
    const backoff = core.backoff();
    for (; ; await backoff.take(signal)) {
      signal.throwIfAborted();
      try {
        const tenure = await Tenure.acquire(context, name, value, { ...options, signal }, onError);
        if (tenure !== undefined) return tenure;
      } catch (error) {
        const isFinal = signal.aborted || core.meaningOf(error).remedy === "stop";
        if (isFinal || onError === undefined) throw error;
        onError(error);
      }
    }
  };
  const awaited = `the ${value === undefined ? "lock" : "election"} "${String(name)}"`;
  return within(core, options, awaited, wait, (late) => late.release());
}

export async function withLock<T>(
  context: RecipeClient,
  name: Buffer,
  work: Work<T>,
  options: WithLockOptions,
): Promise<T> {
  const tenure = await acquire(context, name, undefined, options);
  const result = await tenure.run(work);
  if (tenure.loss !== undefined) throw tenure.loss;
  return result;
}

export async function lead(
  context: RecipeClient,
  name: Buffer,
  value: Buffer,
  work: Work<unknown>,
  { onError = () => undefined, ...options }: LeadOptions,
): Promise<void> {
  const { core } = context;
  const scope = scopeOf(core, options.signal);
  const { signal } = scope;
  try {
    for (; !signal.aborted; await core.backoff().take(signal)) {
      let tenure: Tenure | undefined;
      try {
        tenure = await acquire(context, name, value, { ...options, signal }, onError);
        await tenure.run(work, signal);
        if (tenure.loss === undefined) return;
        throw tenure.loss;
      } catch (error) {
        if (signal.aborted && (tenure === undefined || isAbort(error))) return;
        if (tenure?.loss === undefined) throw error;
        onError(error);
      }
    }
  } finally {
    scope.abort(FINISHED);
  }
}

/** Whether `error` is how a call reports that its signal was aborted or its client closed. */
function isAbort(error: unknown): boolean {
  if (error instanceof OutcomeUnknownError) return isAbort(error.cause);
  if (error instanceof ClientError)
    return error instanceof LockLostError || error.code === Code.CANCELLED;
  return error instanceof Error && error.name === "AbortError";
}
