/** Types for the generated table that describes etcd's protobuf schema to the JSON gateway. */

/**
 * One field of a protobuf message. `type` is a scalar's name in proto syntax, or the full name of a
 * message or enum.
 */
export type FieldRow = readonly [
  number: number,
  name: string,
  type: string,
  label?: "repeated" | "oneof",
];

export interface SchemaTable {
  /** Request and response type by gRPC path. */
  readonly methods: Readonly<Record<string, readonly [request: string, response: string]>>;
  readonly messages: Readonly<Record<string, readonly FieldRow[]>>;
  readonly enums: Readonly<Record<string, Readonly<Record<string, number>>>>;
}
