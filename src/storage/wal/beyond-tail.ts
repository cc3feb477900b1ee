/**
 * Tells lost acknowledged records from a torn tail, by searching past the apparent end of the WAL.
 *
 * A batch ends with its hard state record, and the next batch is written only once that one is
 * durable. So if a hard state is followed by another record, everything before it was once on disk.
 * If the WAL breaks off earlier, the disk has lost acknowledged data.
 *
 * Two adjacent records validate each other, because the CRC of the first seeds that of the second.
 * Frame boundaries are unknown after the break, so every multiple of 8 is tried. After a clean end
 * there are only zeros, and the only cost is reading them. The read bypasses the page cache, which
 * would otherwise allocate and zero memory for every hole in the sparse file.
 */
import { alignedBuffer, crc32c } from "#base";
import type { ReadableFile } from "#io";
import { FRAME_BYTES, RecordType } from "./record.ts";
import { Frame, parseFrame } from "./frame.ts";

const WINDOW_BYTES = 1024 * 1024;
const ZEROS = Buffer.alloc(WINDOW_BYTES);
/** The most bytes searched past the end: about four segments' worth. */
const SEARCH_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Searches from `offset` on for a hard state record that is followed by another record, which
 * proves that a later batch was written. Returns the second record's offset, or undefined.
 */
export async function findLaterBatch(
  file: ReadableFile,
  offset: number,
): Promise<number | undefined> {
  const { lo, hi } = await nonZeroRange(file, offset);
  if (lo >= hi) return undefined;
  const bytes = Buffer.allocUnsafeSlow(Math.min(hi - lo, SEARCH_BYTES_MAX));
  const known = await file.read(bytes, lo);
  const found = search(bytes.subarray(0, known));
  return found === undefined ? undefined : lo + found;
}

function search(bytes: Buffer): number | undefined {
  const state = new Frame();
  const next = new Frame();
  for (let at = 0; at + FRAME_BYTES <= bytes.length; at += 8) {
    const isState =
      parseFrame(bytes, at, bytes.length, state) === "record" && state.type === RecordType.STATE;
    if (!isState || parseFrame(bytes, state.end, bytes.length, next) !== "record") continue;
    if (crc32c(state.crc, bytes, next.dataLo, next.dataHi) === next.crc) return state.end;
  }
  return undefined;
}

/** The range from the first to the last non-zero byte, widened to multiples of 8. */
async function nonZeroRange(
  file: ReadableFile,
  offset: number,
): Promise<{ lo: number; hi: number }> {
  const window = alignedBuffer(WINDOW_BYTES);
  let lo = Number.MAX_SAFE_INTEGER;
  let hi = 0;
  for (let base = offset - (offset % WINDOW_BYTES); ;) {
    const known = await (file.readUncached?.(window, base) ?? file.read(window, base));
    if (known === 0) break;
    if (base < offset) window.fill(0, 0, offset - base);
    base += known;
    if (window.compare(ZEROS, 0, known, 0, known) === 0) continue;
    let first = 0;
    while (window[first] === 0) first += 1;
    let last = known;
    while (window[last - 1] === 0) last -= 1;
    lo = Math.min(lo, base - known + first);
    hi = base - known + last;
  }
  return { lo: lo - (lo % 8), hi: hi + ((8 - (hi % 8)) % 8) };
}
