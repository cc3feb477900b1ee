/** Helpers for cancelable waits, and for computing the delay between retries. */
import { backoffMs } from "#io";
import { Failure } from "./failure.ts";

const BACKOFF_MS_MAX = 20_000;
const THROTTLED_FACTOR = 4;

/** Settles like `work`, or rejects as soon as `signal` is aborted. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/** The delay after failed attempt number `attempt`. `jitter` is in [0, 1). */
export function retryDelayMs(
  failure: Failure,
  attempt: number,
  baseMs: number,
  jitter: number,
): number {
  const { isThrottled = false, retryAfterMs = 0 } = failure.traits;
  const firstMs = isThrottled ? baseMs * THROTTLED_FACTOR : baseMs;
  const ceilingMs = backoffMs(attempt - 1, firstMs, BACKOFF_MS_MAX);
  return Math.max((ceilingMs * (1 + jitter)) / 2, Math.min(retryAfterMs, BACKOFF_MS_MAX));
}

export function afterAttempts(failure: Failure, attempts: number): Failure {
  if (attempts === 1) return failure;
  return new Failure(`${failure.message} (${attempts} attempts)`, failure.traits);
}
