/**
 * Performs a switchover: after a configuration change, it waits until no guard can still be running
 * on the older values. All I/O goes through the injected client.
 */
import {
  boundMsOf,
  describeFailure,
  FORGOTTEN_BOUND_MS_DEFAULT,
  type GuardRuntime,
  isBehind,
  isOverRate,
  rangesOf,
  readRegistry,
  type RegisteredGuard,
  type GuardRegistry,
  registryKeys,
  ResetDetector,
  type Settled,
  type Switchover,
} from "#client/guard";
import { type WriteOptions, ClientError, compare, op, type TxnResponse } from "#client";
import { Code } from "#errors";
import { sleepUntil } from "./sleep.ts";

const POLL_MS = 100;
const REQUEST_MS = 2_000;
/** A request that has failed for this long ends the switchover with an error. */
const UNREACHABLE_MS = 15_000;
const TRANSIENT: ReadonlySet<number> = new Set([Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED]);

export interface PendingGuard {
  readonly guard: RegisteredGuard;
  /**
   * Time until the guard has certainly stopped. Undefined if there is no such bound: the wait then
   * ends only when the guard confirms the revision or its lease expires.
   */
  readonly remainingMs: number | undefined;
}

export interface SwitchProgress {
  readonly revision: number;
  readonly pending: readonly PendingGuard[];
  /** Guards that did not respond, but have had enough time to stop their work by themselves. */
  readonly waitedOut: readonly RegisteredGuard[];
  /** Time left to wait for guards whose registration a wipe or restore may have erased. */
  readonly forgottenMs: number;
  readonly hasIncarnation: boolean;
}

export interface SwitchOptions {
  readonly registryPrefix: string;
  /**
   * How long to wait for guards whose registrations a restore may have erased. Default: the longest
   * time that any registered guard may run on stale values, and at least 30 s.
   */
  readonly forgottenBoundMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly onProgress: (progress: SwitchProgress) => void;
}

/** Thrown when a switchover cannot be confirmed as complete. */
export class SwitchError extends Error {
  override readonly name = "SwitchError";
}

/** Performs one switchover: call `wait`, or `put` and then `wait`. */
export class Switcher {
  readonly #runtime: GuardRuntime;
  readonly #options: SwitchOptions;
  readonly #resetDetector = new ResetDetector();
  readonly #deadlineMs: number;

  constructor(runtime: GuardRuntime, options: SwitchOptions) {
    this.#runtime = runtime;
    this.#options = options;
    this.#deadlineMs = runtime.clock.monotonicMs() + (options.timeoutMs ?? Infinity);
  }

  /**
   * Writes the value, and resolves with a revision at which the key has it. The write is a
   * compare-and-swap, so a delayed duplicate cannot undo a later switchover.
   */
  async put(key: string, value: string): Promise<number> {
    const { kv } = this.#runtime.client;
    let modRevision: number | undefined;
    for (;;) {
      const parts = {
        compare: [compare.modRevision(key, "=", modRevision ?? -1)],
        success: [op.put(key, value)],
        failure: [op.get(key)],
      };
      const response = await this.#persist((call) => {
        return kv.commit(parts, { ...call, withIncarnation: true });
      });
      this.#checkForReset(response);
      const current = rangesOf(response)[0]?.[0];
      const isEqual = current?.value.equals(Buffer.from(value)) === true;
      if (response.succeeded || isEqual) return response.header.revision;
      modRevision = current?.modRevision ?? 0;
    }
  }

  /** Waits until no guard can be running on older values. Resolves with the final progress. */
  async wait(switchover: Switchover): Promise<SwitchProgress> {
    const { clock } = this.#runtime;
    let registry = await this.#read(switchover);
    // Each guard may run on stale values only for a limited time. Count that time from now: the
    // change is already committed, so no later read can confirm the older values.
    const beganAtMs = clock.monotonicMs();
    const { barrier } = registry;
    if (barrier.modRevision <= switchover.revision) {
      const current = `the store was at revision ${barrier.modRevision - 1}`;
      throw new SwitchError(`revision ${switchover.revision} does not exist: ${current}`);
    }
    const boundMs = this.#options.forgottenBoundMs ?? longestBoundMs(registry);
    let settledAtMs = Number.POSITIVE_INFINITY;
    for (;;) {
      const nowMs = clock.monotonicMs();
      settledAtMs = Math.min(settledAtMs, nowMs + boundMs - registry.settledMs);
      const progress = progressOf(registry, switchover, nowMs - beganAtMs, settledAtMs - nowMs);
      this.#options.onProgress(progress);
      if (progress.pending.length === 0 && progress.forgottenMs === 0) {
        await this.#markSettled(registry, boundMs);
        return progress;
      }
      if (nowMs >= this.#deadlineMs) {
        throw new SwitchError("timed out: some guards may still be running on older values");
      }
      await sleepUntil(this.#runtime, nowMs + POLL_MS);
      registry = await this.#read();
      const { createRevision, modRevision } = registry.barrier;
      if (createRevision !== barrier.createRevision || modRevision < barrier.modRevision) {
        throw resetError("the guard registry was deleted or restored");
      }
    }
  }

  async #read(announce?: Switchover): Promise<GuardRegistry> {
    const { registryPrefix } = this.#options;
    const registry = await this.#persist((call) => {
      return readRegistry(this.#runtime.client, { ...call, registryPrefix }, announce);
    });
    this.#checkForReset(registry);
    return registry;
  }

  #checkForReset({ header, incarnation }: Pick<TxnResponse, "header" | "incarnation">): void {
    const resetDetector = this.#resetDetector;
    const reset =
      resetDetector.checkIdentity(header, incarnation) ?? resetDetector.checkRevision(header);
    if (reset !== undefined) throw resetError(reset.message);
    resetDetector.advance(header.revision);
  }

  /**
   * A restore may have erased the registrations of running guards. This records that those guards
   * have had `ageMs` to stop, so that later switchovers need not wait for them again.
   */
  async #markSettled(
    { incarnation, settledMs, barrier }: GuardRegistry,
    ageMs: number,
  ): Promise<void> {
    if (incarnation === undefined || settledMs >= ageMs) return;
    const keys = registryKeys(this.#options.registryPrefix);
    const parts = {
      compare: [compare.createRevision(keys.barrier, "=", barrier.createRevision)],
      success: [op.put(keys.settled, JSON.stringify({ incarnation, ageMs } satisfies Settled))],
      failure: [],
    };
    await this.#persist((call) => this.#runtime.client.kv.commit(parts, call));
  }

  /** Repeats a request through leader changes and lost connections. */
  async #persist<T>(request: (call: WriteOptions) => Promise<T>): Promise<T> {
    const { clock } = this.#runtime;
    const giveUpAtMs = Math.min(this.#deadlineMs, clock.monotonicMs() + UNREACHABLE_MS);
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await request({
          timeoutMs: REQUEST_MS * Math.ceil(attempt / 3),
          requireLeader: true,
          isRepeatable: true,
        });
      } catch (error) {
        const isTransient = error instanceof ClientError && TRANSIENT.has(error.code);
        if (!isTransient && !isOverRate(error)) throw error;
        if (clock.monotonicMs() >= giveUpAtMs) {
          const failure = describeFailure(error);
          const cause = isTransient ? `no quorum is reachable (${failure})` : failure;
          throw new SwitchError(`${cause}; the switchover is not complete, run it again`);
        }
      }
      await sleepUntil(this.#runtime, clock.monotonicMs() + POLL_MS);
    }
  }
}

function resetError(cause: string): SwitchError {
  return new SwitchError(`${cause}; check the value and run the switchover again`);
}

/**
 * Returns the longest time that any registered guard may run on stale values, but at least
 * FORGOTTEN_BOUND_MS_DEFAULT. The same bound is assumed for guards whose registrations a restore
 * has erased.
 */
function longestBoundMs({ guards }: GuardRegistry): number {
  return guards.reduce(
    (longest, { registration }) => Math.max(longest, registration ? boundMsOf(registration) : 0),
    FORGOTTEN_BOUND_MS_DEFAULT,
  );
}

function progressOf(
  registry: GuardRegistry,
  switchover: Switchover,
  elapsedMs: number,
  forgottenMs: number,
): SwitchProgress {
  const pending: PendingGuard[] = [];
  const waitedOut: RegisteredGuard[] = [];
  for (const guard of registry.guards.filter((one) => isBehind(one, switchover))) {
    const { registration } = guard;
    // A guard in state "stopping" has no time bound: its process may be surviving SIGKILL.
    const isBounded =
      registration?.ignoresChanges === false && ["running", "waiting"].includes(registration.state);
    const remainingMs = isBounded ? boundMsOf(registration) - elapsedMs : undefined;
    if (remainingMs !== undefined && remainingMs <= 0) waitedOut.push(guard);
    else pending.push({ guard, remainingMs });
  }
  return {
    revision: switchover.revision,
    pending,
    waitedOut,
    forgottenMs: Math.max(0, forgottenMs),
    hasIncarnation: registry.incarnation !== undefined,
  };
}
