/**
 * Keeps a key in the store while this process lives. The client chooses the ID of the key's lease
 * and keeps it, so that it recognizes its key and lease after a lost response, an outage or a
 * restore.
 */
import { offAbort, onAbort, unlessCancelled } from "../abort.ts";
import { limitArguments, optionsReader, readFunction, readPositive } from "../arguments.ts";
import { isRevisionGone } from "../cluster-reset.ts";
import { isRefusal } from "../error.ts";
import type { LeaseKeeper } from "../keep-alive.ts";
import { HOLD_TTL_SECONDS_DEFAULT } from "../limits.ts";
import { readWaitOptions, WAIT } from "../option-rules.ts";
import { compare, op } from "../txn.ts";
import type { RangeResponse, WaitOptions } from "../types.ts";
import { type PatternContext, scopeOf, watchAfter, within } from "./context.ts";

/** Options of {@link Client.register}. */
export interface RegisterOptions {
  /**
   * Closes the registration whenever it is aborted, so `AbortSignal.timeout` would delete the key
   * later: use `timeoutMs` instead. Before the key is written, it fails the call.
   */
  readonly signal?: AbortSignal | undefined;
  /** Limits the wait until the key is first written. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** How long the key outlasts a process that has died or is cut off. Default 15. */
  readonly ttlSeconds?: number | undefined;
  /**
   * Called when the key may be gone, and after each failed attempt to write it again. What it
   * throws is an uncaught exception, as in an event listener.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

export const readRegisterOptions = optionsReader<RegisterOptions>({
  ...WAIT,
  ttlSeconds: readPositive,
  onError: readFunction,
});

/** A key that exists while this process lives. Get it from {@link Client.register}. */
export class Registration {
  readonly #context: PatternContext;
  readonly #key: Buffer;
  readonly #value: Buffer;
  readonly #options: RegisterOptions;
  readonly #lease: bigint;
  readonly #scope: AbortController;
  #keeper: LeaseKeeper | undefined = undefined;
  /**
   * The lease that the key had before this registration first wrote it, or 0n. Its owner is
   * certainly older, so two registrations never have each other's lease here.
   */
  #predecessor: bigint | undefined = undefined;
  #isRegistered = false;
  #revoked: Promise<void> | undefined = undefined;

  private constructor(
    context: PatternContext,
    key: Buffer,
    value: Buffer,
    options: RegisterOptions,
  ) {
    this.#context = context;
    this.#key = key;
    this.#value = value;
    this.#options = options;
    this.#lease = context.entropy.bytes(8).readBigUInt64LE() >> 1n || 1n;
    this.#scope = scopeOf(context.core, options.signal);
    // Nobody waits for this revocation. If it fails for good, the lease expires.
    onAbort(this.#scope.signal, () => void Promise.allSettled([this.close()]));
  }

  /** @internal Use `Client.register`. */
  static open(
    context: PatternContext,
    key: Buffer,
    value: Buffer,
    options: RegisterOptions,
  ): Promise<Registration> {
    const { core } = context;
    const { signal, timeoutMs = core.options.timeoutMs } = options;
    const open = async (waiting: AbortSignal): Promise<Registration> => {
      const registration = new Registration(context, key, value, options);
      try {
        const call = { signal: waiting, timeoutMs };
        void registration.#maintain(await registration.#write(call, true));
        return registration;
      } catch (error) {
        registration.#scope.abort();
        throw error;
      }
    };
    const what = `the registration of "${String(key)}"`;
    return within(core, { signal, timeoutMs }, what, open, (late) => late.close());
  }

  /** Whether the key exists with this registration's value, as far as the client knows. */
  get isRegistered(): boolean {
    return this.#isRegistered && !this.#scope.signal.aborted;
  }

  /**
   * Deletes the key, unless another registration has taken it. If this rejects because of an outage
   * or its signal, the client deletes the key once it can.
   */
  async close(options?: WaitOptions): Promise<void> {
    const { signal, timeoutMs } = readWaitOptions(options, "registration.close");
    this.#keeper?.stop();
    this.#revoked ??= this.#revoke(timeoutMs);
    this.#scope.abort();
    await unlessCancelled(this.#revoked, signal);
  }

  /** Closes the registration at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #revoke(timeoutMs: number | undefined): Promise<void> {
    try {
      await this.#context.lease.revoke(this.#lease, { timeoutMs, isRepeatable: true });
    } catch (error) {
      if (isRefusal(error, "LeaseNotFound")) return;
      this.#revoked = undefined;
      throw error;
    }
  }

  /**
   * Makes sure that the lease is being renewed and the key is in place, and returns the read that
   * shows it. A new registration `takesOver` a key that has another lease, as a restarted process
   * must. Later it takes the key only from its predecessor, or two processes would overwrite each
   * other forever.
   */
  async #write(call: WaitOptions, takesOver: boolean): Promise<RangeResponse> {
    const { store, lease: leases } = this.#context;
    const [key, lease] = [this.#key, this.#lease];
    const write = { ...call, isRepeatable: true };
    if (this.#keeper?.lost.aborted !== false) {
      const { ttlSeconds = HOLD_TTL_SECONDS_DEFAULT } = this.#options;
      await leases.grant(ttlSeconds, { ...write, id: lease }).catch((error: unknown) => {
        if (!isRefusal(error, "LeaseExist")) throw error;
      });
      this.#scope.signal.throwIfAborted();
      this.#keeper = leases.keepAlive(lease, { ttlSeconds });
    }
    for (;;) {
      const read = await store.get(key, { ...call, withIncarnation: true });
      const [found] = read.kvs;
      this.#isRegistered = found?.lease === lease && found.value.equals(this.#value);
      if (this.#isRegistered) return read;
      const owner = found?.lease ?? 0n;
      this.#predecessor ??= owner;
      if (!takesOver && owner !== 0n && owner !== lease && owner !== this.#predecessor) {
        this.#report(new Error(`another client has taken "${String(key)}"; waiting for its end`));
        return read;
      }
      const isUnchanged = compare.modRevision(key, "=", found?.modRevision ?? 0);
      const success = [op.put(key, this.#value, { lease })];
      await store.commit({ compare: [isUnchanged], success, failure: [] }, write);
    }
  }

  async #maintain(first: RangeResponse): Promise<void> {
    const { signal } = this.#scope;
    const backoff = this.#context.core.backoff();
    let read: RangeResponse | undefined = first;
    for (; !signal.aborted; await backoff.take(signal)) {
      try {
        await this.#untilChanged(read ?? (await this.#write({ signal }, false)));
        backoff.reset();
      } catch (error) {
        if (isRefusal(error, "LeaseNotFound")) this.#forgetLease();
        if (!isRevisionGone(error)) this.#report(error);
      }
      this.#isRegistered = false;
      read = undefined;
    }
  }

  #forgetLease(): void {
    this.#keeper?.stop();
    this.#keeper = undefined;
  }

  /** Resolves when the key changes after `read`. Rejects if its lease is lost. */
  async #untilChanged(read: RangeResponse): Promise<void> {
    const { lost } = this.#keeper as LeaseKeeper;
    lost.throwIfAborted();
    const watch = watchAfter(this.#context, this.#key, read, { signal: this.#scope.signal });
    const cancel = (): void => watch.cancel();
    onAbort(lost, cancel);
    try {
      const { value } = await watch.next();
      lost.throwIfAborted();
      if (this.#isRegistered && value?.events[0]?.type === "delete") {
        this.#report(new Error(`"${String(this.#key)}" was deleted; writing it again`));
      }
    } finally {
      offAbort(lost, cancel);
      cancel();
    }
  }

  #report(error: unknown): void {
    // Deferred, so that an exception in the callback cannot end the registration.
    queueMicrotask(() => this.#scope.signal.aborted || this.#options.onError?.(error));
  }
}

limitArguments("registration", Registration.prototype);
