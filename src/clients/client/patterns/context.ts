/**
 * The client interface and helpers shared by the patterns: higher-level operations such as
 * `kv.update`, `withLock` and `liveMap`.
 */
import type { Key } from "#base";
import { type Entropy, type Timer, waitAtMost } from "#io";
import { offAbort, onAbort, untilAborted } from "../abort.ts";
import type { Core } from "../core.ts";
import { cancelled, closing, deadlineExceeded, rejectWithCaller } from "../error.ts";
import type { Lease } from "../lease.ts";
import { LEAVE_MS_MAX } from "../limits.ts";
import type { Store } from "../store.ts";
import type { ResponseHeader, WaitOptions } from "../types.ts";
import type { FollowOptions, Subscription } from "../watch.ts";

export interface PatternContext {
  readonly core: Core;
  readonly namespace: Key;
  readonly entropy: Entropy;
  readonly store: Store;
  readonly lease: Lease;
  watch(key: Buffer, options?: FollowOptions): Subscription;
}

/** The reason for aborting a scope whose work is done. The default reason costs a stack trace. */
export const FINISHED: Error = cancelled();

/**
 * Returns a controller that is also aborted by `signal` and by closing the client. Abort it when
 * the work is done, which detaches it from both.
 */
export function scopeOf(core: Core, signal: AbortSignal | undefined): AbortController {
  const scope = new AbortController();
  if (core.isClosed) scope.abort(closing());
  else if (signal?.aborted === true) scope.abort(cancelled());
  else {
    const cancel = (): void => scope.abort(cancelled());
    const forget = core.onClose(() => scope.abort(closing()));
    onAbort(signal, cancel);
    scope.signal.addEventListener("abort", () => {
      offAbort(signal, cancel);
      forget();
    });
  }
  return scope;
}

/** Aborts `scope` after `timeoutMs`, with an error that names what was `awaited`. */
export function abortAfter(
  core: Core,
  scope: AbortController,
  timeoutMs: number | undefined,
  awaited: string,
): Timer | undefined {
  if (timeoutMs === undefined || timeoutMs === Number.POSITIVE_INFINITY) return undefined;
  return core.timers.after(timeoutMs, () => scope.abort(deadlineExceeded(awaited)));
}

/**
 * Runs a wait that consists of several requests, and ends it at the caller's `signal` or
 * `timeoutMs`. `undo` gives up a result that comes after that.
 */
export async function within<T>(
  core: Core,
  { signal, timeoutMs }: WaitOptions,
  awaited: string,
  wait: (signal: AbortSignal) => Promise<T>,
  undo: (late: T) => unknown,
): Promise<T> {
  const scope = scopeOf(core, signal);
  scope.signal.throwIfAborted();
  const timer = abortAfter(core, scope, timeoutMs, awaited);
  const result = wait(scope.signal);
  try {
    return await untilAborted(result, scope.signal);
  } catch (error) {
    if (!scope.signal.aborted) throw error;
    // The caller gets the reason why its wait ended, whatever happens during the cleanup.
    await waitAtMost(core.timers, LEAVE_MS_MAX, Promise.allSettled([result.then(undo)]));
    return await rejectWithCaller(scope.signal.reason);
  } finally {
    timer?.cancel();
    scope.abort(FINISHED);
  }
}

/** Watches for every change after a read. The watch fails if the cluster was restored since. */
export function watchAfter(
  context: PatternContext,
  key: Buffer,
  { header, incarnation }: { header: ResponseHeader; incarnation?: string | undefined },
  options: FollowOptions,
): Subscription {
  const from = { startRevision: header.revision + 1, incarnation };
  const watch = context.watch(key, { ...options, ...from, overlap: "always" });
  watch.continues(header);
  return watch;
}
