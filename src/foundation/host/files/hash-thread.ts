/** The worker thread of hash-file.ts. */
import { createHash } from "node:crypto";
import { openSync, readSync } from "node:fs";
import { noteProgress, serveCalls } from "#thread";

function sha256([path, bytes]: [string, number]): Uint8Array {
  // No explicit close is needed: Node.js closes a thread's descriptors when the thread exits.
  const descriptor = openSync(path, "r");
  const chunk = Buffer.allocUnsafeSlow(256 * 1024);
  const hash = createHash("sha256");
  for (let offset = 0; offset < bytes; noteProgress()) {
    const count = readSync(descriptor, chunk, 0, Math.min(chunk.length, bytes - offset), offset);
    if (count === 0) break;
    hash.update(chunk.subarray(0, count));
    offset += count;
  }
  return hash.digest();
}

export type HashMethods = { readonly sha256: typeof sha256 };
serveCalls({ sha256 });
