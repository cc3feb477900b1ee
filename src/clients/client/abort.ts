/**
 * Shares one abort listener among all calls that use the same signal. Node.js warns of a leak if a
 * signal has more than ten listeners, and adding a listener takes linear time.
 */
import type { Timers } from "#io";
import { cancelled } from "./error.ts";

type Listener = (() => void) | { handleEvent(): void };

class Listeners extends Set<Listener> {
  handleEvent(): void {
    for (const listener of this) {
      if (typeof listener === "function") listener();
      else listener.handleEvent();
    }
  }
}

const LISTENERS = new WeakMap<AbortSignal, Listeners>();

/** Like `signal.addEventListener("abort", listener)`. */
export function onAbort(signal: AbortSignal | undefined, listener: Listener): void {
  if (signal === undefined) return;
  let listeners = LISTENERS.get(signal);
  if (listeners === undefined) {
    listeners = new Listeners();
    LISTENERS.set(signal, listeners);
    signal.addEventListener("abort", listeners);
  }
  listeners.add(listener);
}

export function offAbort(signal: AbortSignal | undefined, listener: Listener): void {
  const listeners = signal && LISTENERS.get(signal);
  if (signal === undefined || listeners?.delete(listener) !== true || listeners.size > 0) return;
  LISTENERS.delete(signal);
  signal.removeEventListener("abort", listeners);
}

/** Settles like `work`, or rejects with the signal's reason. The work is not cancelled. */
export function untilAborted<T>(
  work: Promise<T>,
  signal: AbortSignal,
  reason = (): unknown => signal.reason,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(reason());
    if (signal.aborted) abort();
    else onAbort(signal, abort);
    work.finally(() => offAbort(signal, abort)).then(resolve, reject);
  });
}

/** Like `untilAborted`, for a caller's signal, whose reason is always "context canceled". */
export function unlessCancelled<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return signal === undefined ? work : untilAborted(work, signal, cancelled);
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export async function pause(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = timers.after(delayMs, resolve);
  onAbort(signal, resolve);
  await promise;
  timer.cancel();
  offAbort(signal, resolve);
}

/**
 * Makes the signal's `aborted` and `throwIfAborted` first call `check`, which may abort the signal.
 * This is for signals that report the loss of a lease or lock. A timer alone is not enough: after
 * the process was paused or the event loop blocked, the lock holder's code may run before the timer
 * fires.
 */
export function checkedOnRead(signal: AbortSignal, check: () => void): AbortSignal {
  const isAborted = (): boolean => {
    check();
    return Reflect.get(AbortSignal.prototype, "aborted", signal);
  };
  const throwIfAborted = (): void => {
    check();
    AbortSignal.prototype.throwIfAborted.call(signal);
  };
  return Object.defineProperties(signal, {
    aborted: { get: isAborted },
    throwIfAborted: { value: throwIfAborted },
  });
}
