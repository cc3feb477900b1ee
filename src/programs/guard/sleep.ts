import type { GuardRuntime } from "#client/guard";
import { sleep } from "#io";

/** Never returns early by the clock, as a timer may. Returns at once when `signal` is aborted. */
export async function sleepUntil(
  { clock, timers }: GuardRuntime,
  atMs: number,
  signal?: AbortSignal,
): Promise<void> {
  while (clock.monotonicMs() < atMs && signal?.aborted !== true) {
    await sleep(timers, Math.ceil(atMs - clock.monotonicMs()), signal);
  }
}
