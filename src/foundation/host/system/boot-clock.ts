import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import type { Clock } from "#io";

let offsetMs = Number.NEGATIVE_INFINITY;

/**
 * A clock whose monotonic time is the time since boot, including suspend. All processes on a host
 * therefore see the same value. It is based on the kernel's uptime, which has a resolution of 10
 * ms, and interpolates with `performance.now`, which alone would miss a suspend.
 */
export const bootClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => {
    const uptimeMs = uptime() * 1000;
    const nowMs = performance.now();
    offsetMs = Math.max(offsetMs, uptimeMs - nowMs);
    return nowMs + offsetMs;
  },
};
