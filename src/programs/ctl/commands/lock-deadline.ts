/** Decides when the job of `lock` must end, so that it is gone before its lease can expire. */
import type { Session } from "#client";

/** The longest time between SIGTERM and SIGKILL. */
export const KILL_MS = 5_000;
/** The time that SIGKILL gets to take effect, including one `CHECK_MS`. */
const MARGIN_MS = 300;
const CHECK_MS = 50;
/** The share of the TTL that a job gets to shut down. The rest is for outages. */
const SHUTDOWN_SHARE = 1 / 4;
/** Frequent renewals win back most of that share. */
const RENEWALS_PER_TTL = 10;

export interface LockDeadline extends Disposable {
  /** Aborted when the job must begin to end. */
  readonly stop: AbortSignal;
  /** Aborted when the lease is about to expire. */
  readonly kill: AbortSignal;
}

export function watchDeadline(session: Session, ttlMs: number, lost: AbortSignal): LockDeadline {
  const [stop, kill] = [new AbortController(), new AbortController()];
  const shutdownMs = Math.min(KILL_MS, ttlMs * SHUTDOWN_SHARE);
  session.renewEvery(ttlMs / RENEWALS_PER_TTL);
  const timer = setInterval(() => {
    const spareMs = session.leftMs - MARGIN_MS;
    if (spareMs <= shutdownMs) stop.abort();
    if (spareMs <= 0) kill.abort();
  }, CHECK_MS);
  return {
    stop: AbortSignal.any([stop.signal, lost]),
    kill: kill.signal,
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
