/** Synchronous writes to stdout and stderr that bypass the logger. */
import { writeSync } from "node:fs";

export const STDOUT = 1;
export const STDERR = 2;

/**
 * Puts stdout or stderr in non-blocking mode, so that a write to a full pipe or socket fails
 * instead of waiting. Reading `process.stdout` or `process.stderr` is enough: Node sets the mode
 * when it creates the stream, and restores it at exit.
 */
export function unblockOutput(descriptor: number): void {
  if (descriptor === STDOUT) void process.stdout;
  if (descriptor === STDERR) void process.stderr;
}

/** Writes only what fits without waiting, so that a slow reader cannot stall the server. */
export function print(descriptor: number, text: string): void {
  try {
    unblockOutput(descriptor);
    writeSync(descriptor, text);
  } catch {
    // Drop the text: the pipe is full, or its reader is gone.
  }
}

/** Writes everything, waiting for a slow reader. For the output of command line tools. */
export function printAll(descriptor: number, text: string): void {
  const bytes = Buffer.from(text, "utf8");
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(descriptor, bytes, at);
    } catch (error) {
      // Retry after EAGAIN (a full pipe). Any other error means that the reader is gone.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return;
      Atomics.wait(NEVER, 0, 0, 1);
    }
  }
}

const NEVER = new Int32Array(new SharedArrayBuffer(4));
