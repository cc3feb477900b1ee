/** For work in slices on the thread that serves: it leaves clients as much time as it takes. */
import type { Clock, Timers } from "../../io/index.ts";

/** Less is not worth a timer. */
const WORK_MS_MIN = 1;

/** To be awaited after each slice. */
export function dutyCycle(clock: Clock, timers: Timers): () => Promise<void> {
  let beganMs = clock.monotonicMs();
  return async () => {
    const tookMs = clock.monotonicMs() - beganMs;
    if (tookMs < WORK_MS_MIN) return new Promise((resolve) => timers.soon(resolve));
    await new Promise<void>((resolve) => void timers.after(tookMs, resolve));
    beganMs = clock.monotonicMs();
  };
}
