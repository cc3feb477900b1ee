/** Below this size, a copy costs less than handling the bytes as a part of their own. */
export const ATTACHED_BYTES_MIN = 64 * 1024;

/**
 * Large byte strings that belong between the bytes of a buffer, but are not copied into it.
 *
 * Ownership: they are retained until `clear`, and must not change while their parts are in use.
 */
export class Attachments {
  /** Their total length. */
  bytes = 0;
  #list: { readonly at: number; readonly data: Buffer }[] = [];

  /** Places `data` before offset `at` of the buffer. Offsets must not decrease. */
  add(at: number, data: Buffer): void {
    this.#list.push({ at, data });
    this.bytes += data.length;
  }

  /** All bytes in order, as views of `buffer` and the attachments between them. */
  within(buffer: Buffer): Buffer[] {
    if (this.bytes === 0) return [buffer];
    const parts: Buffer[] = [];
    let lo = 0;
    for (const { at, data } of this.#list) {
      parts.push(buffer.subarray(lo, at), data);
      lo = at;
    }
    parts.push(buffer.subarray(lo));
    return parts;
  }

  clear(): void {
    if (this.bytes === 0) return;
    this.#list = [];
    this.bytes = 0;
  }
}
