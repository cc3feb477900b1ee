/** Limits background work that runs in steps to half of the main thread's time. */
import type { Clock, Timers } from "#io";

/** A step shorter than this causes no pause, and its time is added to the next step's. */
const WORK_MS_MIN = 1;

/** Returns a function to await after each step of work, which pauses as long as the step took. */
export function dutyCycle(clock: Clock, timers: Timers): () => Promise<void> {
  let beganMs = clock.monotonicMs();
  return async () => {
    const tookMs = clock.monotonicMs() - beganMs;
    if (tookMs < WORK_MS_MIN) return new Promise((resolve) => timers.soon(resolve));
    await new Promise<void>((resolve) => void timers.after(tookMs, resolve));
    beganMs = clock.monotonicMs();
  };
}
