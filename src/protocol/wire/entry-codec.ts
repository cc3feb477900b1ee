import type { ByteReader, ByteWriter } from "#base";

/**
 * The interface for encoding and decoding one kind of operation in a log entry. Each operation is a
 * nested message in a field of etcd's InternalRaftRequest.
 */
export interface EntryCodec<Operation> {
  /**
   * The field numbers in InternalRaftRequest that this codec handles. Fields added by Holdfast
   * start at 2000.
   */
  readonly fields: readonly number[];
  fieldOf(operation: Operation): number;
  write(writer: ByteWriter, operation: Operation): void;
  /**
   * Decodes the operation. `before` is an earlier operation of this kind in the same entry, if
   * there is one. Throws MalformedError.
   */
  read(reader: ByteReader, field: number, before: Operation | undefined): Operation;
}

/**
 * Builds the codec for an operation with one field number. If the field occurs twice in an entry,
 * the messages are merged, as protobuf requires.
 */
export function entryCodec<Operation>(
  field: number,
  empty: () => Operation,
  readInto: (reader: ByteReader, operation: Operation) => void,
  write: (writer: ByteWriter, operation: Operation) => void,
): EntryCodec<Operation> {
  const read = (reader: ByteReader, _field: number, operation = empty()): Operation => {
    readInto(reader, operation);
    return operation;
  };
  return { fields: [field], fieldOf: () => field, write, read };
}
