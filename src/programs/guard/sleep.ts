import type { GuardRuntime } from "#client/guard";
import { sleep } from "#io";

/** Sleeps until the clock reaches `atMs`, even if a timer fires early, or until `signal` aborts. */
export async function sleepUntil(
  { clock, timers }: GuardRuntime,
  atMs: number,
  signal?: AbortSignal,
): Promise<void> {
  while (clock.monotonicMs() < atMs && signal?.aborted !== true) {
    await sleep(timers, Math.ceil(atMs - clock.monotonicMs()), signal);
  }
}
