/**
 * A RangeStream with a sort target but no sort order, which etcd accepts. It cannot be streamed in
 * key order, so the unary Range serves it, and its response becomes the stream's only message.
 */
import type { ServerStream } from "#grpc";

/** Field 1 of RangeStreamResponse, length-delimited. */
const RANGE_RESPONSE_TAG = 0x0a;

function fieldPrefix(lengthBytes: number): Uint8Array {
  const bytes = [RANGE_RESPONSE_TAG];
  let rest = lengthBytes;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  return Uint8Array.of(...bytes, rest);
}

/** Adapts a stream for the unary Range handler: its response is sent as the only message. */
export function asUnaryRange(call: ServerStream): ServerStream {
  let bytesLeft = 0;
  const sendChunk = (chunk: Uint8Array, isLent?: boolean): boolean => {
    const hasCapacity = call.sendChunk(chunk, isLent);
    bytesLeft -= chunk.length;
    if (bytesLeft === 0) call.end();
    return hasCapacity;
  };
  const beginMessage = (lengthBytes: number): boolean => {
    const prefix = fieldPrefix(lengthBytes);
    bytesLeft = prefix.length + lengthBytes;
    call.beginMessage(bytesLeft);
    return sendChunk(prefix);
  };
  const respond = (message: Uint8Array): void => {
    beginMessage(message.length);
    sendChunk(message);
  };
  const overrides = { sendChunk, beginMessage, respond };
  return new Proxy(call, {
    get: (target, name) => {
      const value: unknown = Reflect.get(Object.hasOwn(overrides, name) ? overrides : target, name);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
    set: (target, name, value) => Reflect.set(target, name, value),
  });
}
