/**
 * Looks up protobuf message types for conversion to and from JSON. Each type is built from the
 * generated `SCHEMA_TABLE` on first use.
 */
import { assert } from "#base";
import { SCHEMA_TABLE } from "./schema-table.ts";
import type { FieldRow } from "./schema-types.ts";

type Scalar = "bool" | "uint32" | "int64" | "uint64" | "string" | "bytes";

export interface JsonField {
  readonly name: string;
  /** The protobuf tag: field number and wire type. */
  readonly tag: number;
  readonly kind: Scalar | "enum" | "message";
  readonly isRepeated: boolean;
  readonly isOneof: boolean;
  /** Set if `kind` is "message". */
  readonly message: MessageType | undefined;
  /** Names and numbers if `kind` is "enum". */
  readonly values: readonly (readonly [string, number])[];
}

export interface MessageType {
  /** The full name, such as `etcdserverpb.Compare`. */
  readonly name: string;
  readonly byTag: Map<number, JsonField>;
  /** The message's fields, each under both its proto name and its lowerCamelCase name. */
  readonly byName: Map<string, JsonField>;
}

const linked = new Map<string, MessageType>();

function messageType(typeName: string): MessageType {
  const known = linked.get(typeName);
  if (known !== undefined) return known;
  const rows = SCHEMA_TABLE.messages[typeName];
  assert(rows !== undefined, `${typeName} is not in the gateway's schema table`);
  const type: MessageType = { name: typeName, byTag: new Map(), byName: new Map() };
  linked.set(typeName, type);
  for (const field of rows.map(fieldOf)) {
    const camelCase = field.name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    type.byTag.set(field.tag, field);
    type.byName.set(field.name, field).set(camelCase, field);
  }
  return type;
}

function fieldOf([number, name, type, label]: FieldRow): JsonField {
  const values = SCHEMA_TABLE.enums[type];
  const message = type in SCHEMA_TABLE.messages ? messageType(type) : undefined;
  const isDelimited = message !== undefined || type === "string" || type === "bytes";
  let kind = type as JsonField["kind"];
  if (values !== undefined) kind = "enum";
  if (message !== undefined) kind = "message";
  return {
    name,
    tag: (number << 3) | (isDelimited ? 2 : 0),
    kind,
    isRepeated: label === "repeated",
    isOneof: label === "oneof",
    message,
    values: Object.entries(values ?? {}),
  };
}

export interface MethodTypes {
  readonly request: MessageType;
  readonly response: MessageType;
}

export function methodTypes(grpcPath: string): MethodTypes {
  const names = SCHEMA_TABLE.methods[grpcPath];
  assert(names !== undefined, `${grpcPath} is not in the gateway's schema table`);
  return { request: messageType(names[0]), response: messageType(names[1]) };
}
