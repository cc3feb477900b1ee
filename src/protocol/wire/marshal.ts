import { ByteWriter } from "#base";

const shared = new ByteWriter(64 * 1024);

/**
 * Encodes one message into a buffer that the caller owns: `marshal(encodeKeyValue, kv)`. Encoders
 * never call this, so one shared writer is enough.
 */
export function marshal<T>(encode: (writer: ByteWriter, message: T) => void, message: T): Buffer {
  shared.reset();
  encode(shared, message);
  return shared.take();
}

/** Like `marshal`, without a copy. Valid only until the next message is encoded. */
export function marshalBorrowed<T>(
  encode: (writer: ByteWriter, message: T) => void,
  message: T,
): Buffer {
  shared.reset();
  encode(shared, message);
  return shared.view();
}
