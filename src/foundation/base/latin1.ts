/**
 * Keys are binary on the wire and one-byte (latin1) strings inside.
 *
 * V8 stores such a string as one byte a character and compares two of them as unsigned bytes, so
 * string order is etcd's key order, and a Map or an array of keys needs no wrapper objects.
 */
export type Key = string;

declare global {
  /**
   * Node has these methods on every Buffer, but @types/node omits them. Callers check the bounds.
   */
  interface Buffer {
    latin1Slice(lo?: number, hi?: number): string;
    latin1Write(text: string, offset?: number, length?: number): number;
    utf8Slice(lo?: number, hi?: number): string;
    utf8Write(text: string, offset?: number, length?: number): number;
  }
}

export function latin1FromBytes(bytes: Uint8Array): Key {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).latin1Slice();
}

export function bytesFromLatin1(key: Key): Buffer {
  return Buffer.from(key, "latin1");
}

/** Converts text, such as a flag value, to the key that consists of the text's UTF-8 bytes. */
export function latin1FromText(text: string): Key {
  return Buffer.from(text, "utf8").latin1Slice();
}

/** The smallest key that is above all keys with this prefix; "\0" (no end) when there is none. */
export function endOfPrefix(prefix: Key): Key {
  for (let at = prefix.length - 1; at >= 0; at -= 1) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return "\0";
}

/** Orders by code unit, whatever the locale, which is byte order for a `Key`. */
export function compareKeys(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
