import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import type { Clock } from "#io";

let offsetMs = Number.NEGATIVE_INFINITY;

/**
 * A clock whose monotonic time is the time since boot, suspend included, and so the same in every
 * process of a host. The kernel's uptime has steps of 10 ms; `performance.now`, which stands still
 * during suspend, interpolates between the steps.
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
