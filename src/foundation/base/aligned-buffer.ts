/** Page-aligned buffers for direct I/O (O_DIRECT in open(2)). */

declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer };
};

const WASM_PAGE_BYTES = 64 * 1024;

/**
 * A zeroed, page-aligned buffer. It uses WebAssembly memory, because Node's buffers are not
 * aligned. If an address space limit prevents that, it returns an ordinary buffer, whose I/O must
 * go through the page cache.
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
