/**
 * Returns freed memory to the system. V8's compilers and bursts of messages briefly use a lot of
 * memory. glibc would keep it indefinitely, because it lies between long-lived allocations.
 */
import type { Timer, Timers } from "#io";

const CHECK_MS = 5_000;
/**
 * Trim at least once in this many checks, even without growth. The measured memory use does not
 * reveal how much has been freed and could be returned.
 */
const CHECKS_PER_TRIM_MAX = 12;
/** Trim early if memory use has grown by this much since the last trim. */
const GROWTH_BYTES_MIN = 2 * 1024 * 1024;
/** A process that uses more than this is not trimmed early: each trim would block it too long. */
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
