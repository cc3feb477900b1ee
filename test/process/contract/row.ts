/** One row of the codec contract: a hand-written codec paired with its message's schema. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { ByteWriter, type Prng } from "#base";
import type { Omits } from "./reference-decoder.ts";

export interface Row {
  readonly name: string;
  readonly schema: DescMessage;
  readonly make: (prng: Prng) => unknown;
  /** Encodes with the hand-written codec. */
  readonly encode: (value: unknown) => Buffer;
  /** Decodes with the hand-written codec, nested key-value pairs too, for comparison by value. */
  readonly decode: (bytes: Buffer) => unknown;
  /** Converts a value from `make` to the form that `decode` returns. */
  readonly view: (value: unknown) => unknown;
  /** Converts a message from the generated or reference decoder to the form `decode` returns. */
  readonly from: (message: unknown) => unknown;
  /** Fields that the hand-written codec skips without parsing their content. */
  readonly omits: Omits;
}

export function row<Schema extends DescMessage, T>(
  schema: Schema,
  codec: {
    make: (prng: Prng) => T;
    encode: (writer: ByteWriter, value: T) => void;
    decode: (bytes: Buffer) => T;
    from: (message: MessageShape<Schema>) => unknown;
    view?: (value: T) => unknown;
    omits?: Omits;
  },
): Row {
  const view = codec.view ?? ((value: T) => value);
  return {
    name: schema.typeName,
    schema,
    make: codec.make,
    encode: (value) => {
      const writer = new ByteWriter(16);
      codec.encode(writer, value as T);
      return writer.take();
    },
    decode: (bytes) => view(codec.decode(bytes)),
    view: (value) => view(value as T),
    from: (message) => codec.from(message as MessageShape<Schema>),
    omits: codec.omits ?? (() => false),
  };
}
