/** Runs zstd off the main thread. The input must not change until the promise settles. */
export interface Compressor {
  /** Returns one zstd frame, which the caller owns. */
  compress(bytes: Uint8Array): Promise<Buffer>;
  /** Rejects if `frame` is corrupt or holds more than `bytesMax`. The caller owns the result. */
  decompress(frame: Uint8Array, bytesMax: number): Promise<Buffer>;
}
