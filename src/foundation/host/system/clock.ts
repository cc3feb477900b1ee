import { performance } from "node:perf_hooks";
import type { Clock } from "#io";

/** The machine's clocks. */
export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};
