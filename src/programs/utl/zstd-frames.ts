/**
 * Finds the frames of a zstd file (RFC 8878 section 3.1). Node.js decompresses only one frame, and
 * pzstd and concatenated files have many.
 */
import type { OpenFile } from "#io";

const FRAME_MAGIC = 0xfd2fb528;
/** The magic number of a skippable frame, without its low four bits, which may have any value. */
const SKIPPABLE_MAGIC = 0x184d2a5;
const RLE_BLOCK = 1;

/** The byte range of a zstd frame. Both ends are inclusive, as in `createReadStream`. */
export interface FrameRange {
  readonly start: number;
  readonly end: number;
}

/**
 * Yields the byte range of each frame, except skippable frames. Corruption is detected only later,
 * when the ranges are decompressed.
 */
export async function* zstdFrames(file: OpenFile, size: number): AsyncGenerator<FrameRange> {
  for (let start = 0; start < size;) {
    const head = await bytesAt(file, start, 8);
    const magic = head.readUInt32LE(0);
    if (magic >>> 4 === SKIPPABLE_MAGIC) {
      start += 8 + head.readUInt32LE(4);
      continue;
    }
    const next =
      magic === FRAME_MAGIC ? await frameEnd(file, start, head.readUInt8(4), size) : size;
    yield { start, end: next - 1 };
    start = next;
  }
}

async function frameEnd(
  file: OpenFile,
  start: number,
  descriptor: number,
  size: number,
): Promise<number> {
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const windowBytes = isSingleSegment ? 0 : 1;
  const dictionaryBytes = (1 << (descriptor & 3)) >> 1;
  const sizeFlag = descriptor >> 6;
  const contentSizeBytes = sizeFlag > 0 || isSingleSegment ? 1 << sizeFlag : 0;
  const checksumBytes = (descriptor & 0x04) === 0 ? 0 : 4;
  let at = start + 5 + windowBytes + dictionaryBytes + contentSizeBytes;
  while (at < size) {
    const header = (await bytesAt(file, at, 3)).readUIntLE(0, 3);
    // Stop at an all-zero header. Otherwise a zeroed region of a damaged file would be read as
    // empty blocks, three bytes at a time.
    if (header === 0) return size;
    at += 3 + (((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3);
    if ((header & 1) === 1) return at + checksumBytes;
  }
  return size;
}

async function bytesAt(file: OpenFile, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  await file.read(bytes, offset);
  return bytes;
}
