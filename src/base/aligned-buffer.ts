/** Memory that a disk can read and write by itself (O_DIRECT in open(2)). */

declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer };
};

const WASM_PAGE_BYTES = 64 * 1024;

/**
 * Zeros that begin at a page, which Node's buffers do not and WebAssembly's memory does. Where a
 * limit on the address space refuses that it is a usual one, whose bytes go through the system's
 * cache.
 */
export function alignedBuffer(sizeBytes: number): Buffer {
  const pages = Math.ceil(sizeBytes / WASM_PAGE_BYTES);
  try {
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
    return Buffer.from(memory.buffer, 0, sizeBytes);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return Buffer.alloc(sizeBytes);
  }
}
