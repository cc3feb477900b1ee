/** Implements `Compressor` with node:zlib, which works in the thread pool. */
import { promisify } from "node:util";
import zlib from "node:zlib";
import type { Compressor } from "#io";

/** The largest zstd window accepted for decompression, as a power of two. Level 1 uses 512 KiB. */
const WINDOW_LOG_MAX = 21;
const OUTPUT_BYTES = 64 * 1024;

const compress = promisify(zlib.zstdCompress);
const decompress = promisify(zlib.zstdDecompress);
const { ZSTD_c_compressionLevel: level, ZSTD_d_windowLogMax: windowLog } = zlib.constants;

export const systemCompressor: Compressor = {
  compress: (bytes) => compress(bytes, { chunkSize: OUTPUT_BYTES, params: { [level]: 1 } }),
  decompress: (frame, bytesMax) =>
    decompress(frame, {
      // Make the chunk one byte larger than the largest result, so that zlib needs only one
      // buffer and one trip to the thread pool.
      chunkSize: Math.max(OUTPUT_BYTES, bytesMax + 1),
      maxOutputLength: bytesMax,
      params: { [windowLog]: WINDOW_LOG_MAX },
    }),
};
