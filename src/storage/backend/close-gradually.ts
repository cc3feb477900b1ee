/**
 * Gradually frees the space of a file that was removed while open. The last close would free it all
 * at once, which on ext4 with `discard` blocks WAL syncs for half a second per GB. With truncation
 * in steps, a WAL sync waits for at most one step.
 */
import { close, fstat, ftruncate } from "node:fs";
import { constants } from "node:os";
import { promisify } from "node:util";
import { bindNative } from "#native";

/** Bytes to truncate per step. Freeing this much takes the disk 2 to 3 ms. */
const STEP_BYTES = 4 * 1024 * 1024;

const F = { SETSIG: 10, SETLEASE: 1024, WRLCK: 1, UNLCK: 2 };

/** Linux grants a write lease only on a file that is open nowhere else. */
function isOnlyDescriptor(descriptor: number): boolean {
  const fcntl = bindNative({ fcntl: "int fcntl(int, int, int)" })?.functions.fcntl;
  // The default signal for a broken lease would end the process.
  if (fcntl?.(descriptor, F.SETSIG, constants.signals.SIGURG) !== 0) return false;
  if (fcntl(descriptor, F.SETLEASE, F.WRLCK) !== 0) return false;
  fcntl(descriptor, F.SETLEASE, F.UNLCK);
  return true;
}

/**
 * Closes the descriptor, which must be open for writing. First truncates the file in steps if it
 * has been deleted, unless it may still be read, as by a job that copies `member/snap/db`.
 */
export async function closeGradually(descriptor: number): Promise<void> {
  try {
    const { nlink, size } = await promisify(fstat)(descriptor);
    if (nlink > 0 || size <= STEP_BYTES || !isOnlyDescriptor(descriptor)) return;
    for (let end = size - STEP_BYTES; end > 0; end -= STEP_BYTES) {
      await promisify(ftruncate)(descriptor, end);
    }
  } finally {
    await promisify(close)(descriptor);
  }
}
