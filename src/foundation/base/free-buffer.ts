/**
 * Frees memory now instead of at a later garbage collection. No view of it may be used afterwards.
 * Shared memory cannot be freed, and is left alone.
 */
export function freeBuffer(buffer: ArrayBufferLike): void {
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}
