/**
 * Helpers for sleeping, timeouts and retry backoff. Whether a wait keeps the process alive depends
 * on the `timers` that are passed in.
 */
import type { Timers } from "./time.ts";

/** Resolves to true after `delayMs`, or to false as soon as `signal` is aborted. */
export function sleep(
  timers: Pick<Timers, "after">,
  delayMs: number,
  signal?: AbortSignal,
): Promise<boolean> {
  if (signal?.aborted === true) return Promise.resolve(false);
  return new Promise((resolve) => {
    const wake = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", wake);
      resolve(signal?.aborted !== true);
    };
    const timer = timers.after(delayMs, wake);
    signal?.addEventListener("abort", wake);
  });
}

/** Lets the event loop handle pending I/O. */
export function yieldToLoop(timers: Pick<Timers, "soon">): Promise<void> {
  return new Promise((resolve) => timers.soon(resolve));
}

/** Settles like `work`, or resolves to undefined after `limitMs`. The work is not cancelled. */
export function waitAtMost<T>(
  timers: Pick<Timers, "after">,
  limitMs: number,
  work: Promise<T> | undefined,
): Promise<T | undefined> {
  const { promise: late, resolve } = Promise.withResolvers<undefined>();
  const timer = timers.after(limitMs, () => resolve(undefined));
  return Promise.race([work, late]).finally(() => timer.cancel());
}

/** Exponential backoff: `firstMs` for retry 0, doubled for each further one, up to `maxMs`. */
export function backoffMs(retry: number, firstMs: number, maxMs = Infinity): number {
  return Math.min(firstMs * 2 ** retry, maxMs);
}
