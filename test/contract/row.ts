/** A hand-written codec beside the schema of its message, as the contract takes it. */
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { ByteWriter, type Prng } from "../../src/base/index.ts";
import type { Omits } from "./reference-decoder.ts";

export interface Row {
  readonly name: string;
  readonly schema: DescMessage;
  readonly make: (prng: Prng) => unknown;
  /** Bytes by hand. */
  readonly encode: (value: unknown) => Buffer;
  /** Value by hand, with the pairs in it decoded, so that it compares by meaning. */
  readonly decode: (bytes: Buffer) => unknown;
  /** A made value in the form that `decode` gives. */
  readonly view: (value: unknown) => unknown;
  /** The generated (or the reference's) message in that form. */
  readonly from: (message: unknown) => unknown;
  /** Fields that the hand-written codec passes over, content and all. */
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
