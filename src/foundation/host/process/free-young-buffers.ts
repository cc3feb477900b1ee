/**
 * Frees the buffers of messages soon after their use. They lie outside the heap, so they hardly
 * fill V8's young generation, and V8 would let tens of megabytes of dead ones pile up.
 */
import type { Timer, Timers } from "#io";

const GROWTH_BYTES_MAX = 8 * 1024 * 1024;
/** An idle member wakes up at this interval anyway. */
const CHECK_MS = 100;
/** The interval while buffers are allocated so fast that `CHECK_MS` would be too long. */
const BUSY_CHECK_MS = 20;

export interface YoungMemory {
  /** The size of all buffers, including dead ones. */
  bufferBytes(): number;
  /** Runs a minor garbage collection. */
  collectYoung(): void;
}

export function freeYoungBuffers(memory: YoungMemory, timers: Timers): Timer {
  let lastBytes = memory.bufferBytes();
  let lowestBytes = lastBytes;
  let soon: Timer | undefined;
  const check = (): void => {
    const bytes = memory.bufferBytes();
    const isBusy = bytes - lastBytes > GROWTH_BYTES_MAX * (BUSY_CHECK_MS / CHECK_MS);
    lastBytes = bytes;
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes >= GROWTH_BYTES_MAX) {
      memory.collectYoung();
      lowestBytes = lastBytes = memory.bufferBytes();
    }
    soon?.cancel();
    soon = isBusy ? timers.after(BUSY_CHECK_MS, check) : undefined;
  };
  const periodic = timers.every(CHECK_MS, check);
  return {
    cancel: () => {
      periodic.cancel();
      soon?.cancel();
    },
  };
}
