/**
 * The compressed form of a snapshot's file between Holdfast members: a series of blocks. Each has
 * its length as sent and its plain length (4 bytes big-endian each), then a zstd frame, or the
 * plain bytes if the two lengths are equal. Offsets and the checksum refer to the plain file.
 */
import { freeBuffer, MalformedError } from "#base";
import type { Clock, Compressor } from "#io";

const HEAD_BYTES = 8;
/**
 * Limit on a block's uncompressed size, which bounds the receiver's memory. A larger block fails
 * the transfer with HTTP 500.
 */
const BLOCK_BYTES_MAX = 1024 * 1024;
/** The link speed, in bytes per millisecond, above which compression would slow a transfer. */
const FAST_BYTES_PER_MS = 256 * 1024;
/**
 * The time budget for compression is kept within plus or minus this many milliseconds. The budget
 * is the time spent waiting for the link minus the time spent compressing.
 */
const CREDIT_MS_MAX = 100;
/** How many blocks are sent uncompressed after a block that shrank by less than a quarter. */
const SKIPPED_BLOCKS = 32;
const USEFUL_RATIO = 0.75;
/** From this size on, a decompressed block does not share its buffer, so it can be freed. */
const UNPOOLED_BYTES = 128 * 1024;

/**
 * Encodes a snapshot file as blocks. It spends at most as much time compressing as it has spent
 * waiting for the link, so every block is compressed on a slow link, and a fast link is not slowed
 * down. Input and output chunks are valid only until the next chunk is requested.
 */
export async function* encodeBlocks(
  chunks: AsyncIterable<Buffer>,
  compressor: Compressor,
  clock: Clock,
): AsyncGenerator<Buffer> {
  let creditMs = CREDIT_MS_MAX;
  let skipped = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += BLOCK_BYTES_MAX) {
      const plain = chunk.subarray(at, at + BLOCK_BYTES_MAX);
      let sent = plain;
      const startMs = clock.monotonicMs();
      if (skipped > 0) {
        skipped -= 1;
      } else if (creditMs > 0) {
        const frame = await compressor.compress(plain);
        if (frame.length < plain.length) sent = frame;
        if (frame.length > plain.length * USEFUL_RATIO) skipped = SKIPPED_BLOCKS;
      }
      const readyMs = clock.monotonicMs();
      const head = Buffer.allocUnsafe(HEAD_BYTES);
      head.writeUInt32BE(sent.length, 0);
      head.writeUInt32BE(plain.length, 4);
      yield head;
      yield sent;
      const waitedMs = clock.monotonicMs() - readyMs - sent.length / FAST_BYTES_PER_MS;
      creditMs += waitedMs - (readyMs - startMs);
      creditMs = Math.max(-CREDIT_MS_MAX, Math.min(CREDIT_MS_MAX, creditMs));
    }
  }
}

/**
 * Decodes blocks into the original file. Input and output chunks are valid only until the next
 * chunk is requested. Throws MalformedError, or the compressor's error for a bad frame.
 */
export async function* decodeBlocks(
  chunks: AsyncIterable<Buffer>,
  compressor: Compressor,
): AsyncGenerator<Buffer> {
  const gathered = Buffer.allocUnsafeSlow(BLOCK_BYTES_MAX);
  /** The block being read; undefined while its header is still being read. */
  let block: Block | undefined;
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const wanted = block?.sentBytes ?? HEAD_BYTES;
      const part = chunk.subarray(at, at + wanted - filled);
      if (block?.isPlain === true) yield part;
      else part.copy(gathered, filled);
      at += part.length;
      filled += part.length;
      if (filled < wanted) continue;
      filled = 0;
      if (block?.isPlain === false) yield* expand(gathered, block, compressor);
      block = block === undefined ? readHead(gathered) : undefined;
    }
  }
  if (block !== undefined || filled > 0) throw new MalformedError("the last block is cut off", 0);
}

interface Block {
  readonly sentBytes: number;
  readonly plainBytes: number;
  readonly isPlain: boolean;
}

function readHead(head: Buffer): Block {
  const sentBytes = head.readUInt32BE(0);
  const plainBytes = head.readUInt32BE(4);
  if (sentBytes === 0 || sentBytes > plainBytes || plainBytes > BLOCK_BYTES_MAX) {
    throw new MalformedError(`invalid block of ${sentBytes} bytes that holds ${plainBytes}`, 0);
  }
  return { sentBytes, plainBytes, isPlain: sentBytes === plainBytes };
}

async function* expand(
  frame: Buffer,
  { sentBytes, plainBytes }: Block,
  compressor: Compressor,
): AsyncGenerator<Buffer> {
  const plain = await compressor.decompress(frame.subarray(0, sentBytes), plainBytes);
  if (plain.length !== plainBytes) {
    throw new MalformedError(`a block holds ${plain.length} bytes instead of ${plainBytes}`, 0);
  }
  yield plain;
  // Free the decompressed block now. Left to the garbage collector, blocks would cause frequent
  // major collections.
  if (plainBytes >= UNPOOLED_BYTES) freeBuffer(plain.buffer);
}
