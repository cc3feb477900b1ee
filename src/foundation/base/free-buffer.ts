/**
 * Frees memory now instead of at a later garbage collection. No view of it may be used afterwards.
 * Does nothing on Node.js 20, which can embed a member but has no `transfer`.
 */
export function freeBuffer(buffer: ArrayBufferLike): void {
  if ("transfer" in buffer) buffer.transfer(0);
}
