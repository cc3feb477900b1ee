/**
 * Gradually frees the space of a file that was removed while open. The last close would free it all
 * at once, which on ext4 with `discard` blocks WAL syncs for half a second per GB. With truncation
 * in steps, a WAL sync waits for at most one step.
 */
import { close, fstat, ftruncate } from "node:fs";
import { promisify } from "node:util";

/** Bytes to truncate per step. Freeing this much takes the disk 2 to 3 ms. */
const STEP_BYTES = 4 * 1024 * 1024;

/**
 * Closes the descriptor, first truncating the file in steps if it has been deleted. The descriptor
 * must be open for writing, and the file must no longer be read or memory-mapped.
 */
export async function closeGradually(descriptor: number): Promise<void> {
  try {
    const { nlink, size } = await promisify(fstat)(descriptor);
    if (nlink > 0) return;
    for (let end = size - STEP_BYTES; end > 0; end -= STEP_BYTES) {
      await promisify(ftruncate)(descriptor, end);
    }
  } finally {
    await promisify(close)(descriptor);
  }
}
