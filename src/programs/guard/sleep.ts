import type { GuardRuntime } from "#client/guard";

/** Never returns early by the clock, as a timer may. Returns at once when `signal` is aborted. */
export async function sleepUntil(
  { clock, timers }: GuardRuntime,
  atMs: number,
  signal?: AbortSignal,
): Promise<void> {
  while (clock.monotonicMs() < atMs && signal?.aborted !== true) {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        timer.cancel();
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const timer = timers.after(Math.ceil(atMs - clock.monotonicMs()), wake);
      signal?.addEventListener("abort", wake);
    });
  }
}
