/**
 * A sealed file holds one essential line of text twice, each copy with a checksum. A corrupt byte
 * destroys only one copy, and the next write restores it.
 *
 * Format: `<text> #<CRC-32C of the text, 8 hex digits>\n`, twice.
 */
import { crc32c } from "#base";
import type { Disk } from "#io";
import { writeWhole } from "./whole-file.ts";

/** The length of " #", eight digits and the newline. */
const SEAL_BYTES = 11;

/** Encodes `text` as two checksummed lines. `text` must not contain a newline. */
export function sealed(text: string): Buffer {
  const line = lineOf(Buffer.from(text));
  return Buffer.concat([line, line]);
}

/** Returns the text, or undefined if both copies are corrupt. */
export function unsealed(bytes: Buffer): string | undefined {
  const half = bytes.length / 2;
  for (const line of [bytes.subarray(0, half), bytes.subarray(half)]) {
    const text = line.subarray(0, Math.max(0, line.length - SEAL_BYTES));
    if (line.equals(lineOf(text))) return text.toString("utf8");
  }
  return undefined;
}

/** Atomically writes `text` as a sealed file, and resolves when it is durable. */
export function writeSealed(disk: Disk, path: string, text: string): Promise<void> {
  return writeWhole(disk, path, sealed(text));
}

function lineOf(text: Buffer): Buffer {
  const checksum = (crc32c(0, text) >>> 0).toString(16).padStart(8, "0");
  return Buffer.concat([text, Buffer.from(` #${checksum}\n`)]);
}
