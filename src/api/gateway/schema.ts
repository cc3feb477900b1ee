/**
 * Looks up protobuf message types for conversion to and from JSON. Each type is built from the
 * generated schemas on first use.
 */
import { assert } from "#base";
import { type Description, METHOD_SCHEMAS, snakeCase } from "#wire";

type Scalar = "bool" | "uint32" | "int64" | "uint64" | "string" | "bytes";

export interface JsonField {
  readonly name: string;
  /** The JSON before the field's value, or before the first of a list. */
  readonly opening: string;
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

function messageType(description: Description): MessageType {
  const { typeName, fields } = description;
  const known = linked.get(typeName);
  if (known !== undefined) return known;
  const type: MessageType = { name: typeName, byTag: new Map(), byName: new Map() };
  linked.set(typeName, type);
  for (const row of Object.entries(fields)) {
    const field = fieldOf(description, ...row);
    const camelCase = field.name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    type.byTag.set(field.tag, field);
    type.byName.set(field.name, field).set(camelCase, field);
  }
  return type;
}

function fieldOf(
  { names, enums }: Description,
  key: string,
  [number, type, label]: Description["fields"][string],
): JsonField {
  assert(label !== "map", "the gateway does not support maps");
  const kind = typeof type === "function" ? type() : type;
  const message = typeof kind === "object" ? messageType(kind) : undefined;
  const isDelimited = message !== undefined || kind === "string" || kind === "bytes";
  const name = names?.[key] ?? snakeCase(key);
  return {
    name,
    opening: `"${name}":${label === "list" ? "[" : ""}`,
    tag: (number << 3) | (isDelimited ? 2 : 0),
    kind: typeof kind === "object" ? "message" : kind,
    isRepeated: label === "list",
    isOneof: label === "oneof",
    message,
    values: Object.entries(enums?.[key] ?? {}),
  };
}

export interface MethodTypes {
  readonly request: MessageType;
  readonly response: MessageType;
}

export function methodTypes(grpcPath: string): MethodTypes {
  const schemas = METHOD_SCHEMAS[grpcPath];
  assert(schemas !== undefined, `${grpcPath} has no schemas`);
  return { request: messageType(schemas[0]), response: messageType(schemas[1]) };
}
