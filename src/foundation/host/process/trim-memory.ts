/**
 * Gives freed memory back to the system. V8's compilers and bursts of messages use much for a
 * moment, and glibc would keep that for good, because it lies between allocations that stay.
 */
import type { Timer, Timers } from "#io";

const CHECK_MS = 5_000;
/** Freeing does not change the measured use, so a trim is also due after this many checks. */
const CHECKS_PER_TRIM_MAX = 12;
/** Growth since the last trim that is worth an early one. */
const GROWTH_BYTES_MIN = 2 * 1024 * 1024;
/** A larger process gets no early trims, since each holds up its event loop for longer. */
const USED_BYTES_MAX = 256 * 1024 * 1024;

export interface TrimmableMemory {
  usedBytes(): number;
  trim(): void;
}

export function trimRegularly(memory: TrimmableMemory, timers: Timers): Timer {
  let lowestBytes = memory.usedBytes();
  let checks = 0;
  return timers.every(CHECK_MS, () => {
    const usedBytes = memory.usedBytes();
    lowestBytes = Math.min(lowestBytes, usedBytes);
    checks += 1;
    const isDueEarly = usedBytes >= lowestBytes + GROWTH_BYTES_MIN && usedBytes <= USED_BYTES_MAX;
    if (!isDueEarly && checks < CHECKS_PER_TRIM_MAX) return;
    checks = 0;
    memory.trim();
    lowestBytes = memory.usedBytes();
  });
}
