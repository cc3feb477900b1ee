/**
 * Encodes a parsed JSON object as a protobuf message, by the proto3 JSON mapping. As in etcd,
 * unknown fields, unknown enum names and nulls are ignored, and a field may be named only once.
 * But nothing is ignored that could be the condition of a write, or the type of a permission.
 */
import { ByteWriter } from "#base";
import { InvalidJson, REPEATED_NAME } from "./json-reader.ts";
import type { JsonField, MessageType } from "./schema.ts";

const RANGES = {
  enum: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
} as const;

const INTEGER = /^-?(?:0|[1-9]\d{0,19})$/;
const NUMBER = /^-?(?:0|[1-9]\d{0,19})(?:\.\d{1,20})?(?:[eE][+-]?\d{1,3})?$/;
const STANDARD_BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
const URL_BASE64 = /^[\w-]*={0,2}$/;

const COMPARE = "etcdserverpb.Compare";
const PERMISSION = "authpb.Permission";
/** The messages in which an ignored enum name would change what is written, or who may read. */
const STRICT_ENUMS = new Set([COMPARE, PERMISSION]);
const WRITES = new Set(
  ["TxnRequest", "RequestOp", "PutRequest", "DeleteRangeRequest"].map(
    (name) => `etcdserverpb.${name}`,
  ),
);

const writer = new ByteWriter(16 * 1024);

/** Encodes `json` as a protobuf message. Throws InvalidJson if it does not match `type`. */
export function jsonToProto(type: MessageType, json: object): Buffer {
  writer.reset();
  writeMessage(type, json);
  return writer.take();
}

function writeMessage(type: MessageType, json: object): void {
  let oneof: JsonField | undefined;
  let hasStrayCondition = false;
  const seen: JsonField[] = [];
  for (const name in json) {
    const field = type.byName.get(
      name.startsWith(REPEATED_NAME) ? name.slice(REPEATED_NAME.length) : name,
    );
    const value: unknown = (json as Record<string, unknown>)[name];
    if (field === undefined) {
      hasStrayCondition ||= mayBeCondition(type, value);
      continue;
    }
    if (seen.includes(field)) throw new InvalidJson(`duplicate field "${field.name}"`);
    seen.push(field);
    if (value === null) continue;
    if (field.isOneof) {
      if (oneof !== undefined) {
        throw new InvalidJson(`only one of the fields ${oneof.name} and ${field.name} may be set`);
      }
      oneof = field;
    }
    if (!field.isRepeated) writeField(type, field, value);
    else if (Array.isArray(value)) for (const element of value) writeField(type, field, element);
    else throw invalid(field, "an array");
  }
  if (hasStrayCondition && !isRefusedAnyway(type, seen)) throw unknownField(type);
}

/** An operation without a request, and a request without a key, get etcd's errors later. */
function isRefusedAnyway(type: MessageType, seen: readonly JsonField[]): boolean {
  if (type.name === "etcdserverpb.RequestOp") return seen.length === 0;
  return (
    type.name !== PERMISSION && type.byName.has("key") && !seen.some(({ name }) => name === "key")
  );
}

/** Whether ignoring a value changes nothing, because an absent field is read as zero. */
function isZero(value: unknown): boolean {
  return isObject(value) ? Object.values(value).every(isZero) : !value || value === "0";
}

/** Whether an unknown field looks like a comparison, a part of one, an operation or a right. */
function mayBeCondition(type: MessageType, value: unknown): boolean {
  if (type.name === COMPARE) return !isZero(value);
  if (type.name === PERMISSION) return typeof value === "string" && /^(read)?write$/i.test(value);
  return WRITES.has(type.name) && [value].flat().some(isComparisonOrOperation);
}

function isComparisonOrOperation(value: unknown): boolean {
  return (
    isObject(value) &&
    Object.entries(value).some(([name, inner]) =>
      typeof inner === "string" ? /^key$/i.test(name) : /^request/i.test(name) && isObject(inner),
    )
  );
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function unknownField(type: MessageType): InvalidJson {
  const names = [...type.byTag.values()].map(({ name }) => name).join(", ");
  return new InvalidJson(
    `${type.name} has an unknown field that must not be ignored: expected only ${names}`,
  );
}

function writeField(type: MessageType, field: JsonField, value: unknown): void {
  if (field.kind === "enum" && typeof value === "string") {
    const known = field.values.find(([name, number]) =>
      [name, String(number)].includes(value.toUpperCase()),
    );
    if (known !== undefined) writeField(type, field, known[1]);
    else if (STRICT_ENUMS.has(type.name)) throw invalid(field, oneOf(field));
    return;
  }
  writer.uint(field.tag);
  switch (field.kind) {
    case "message": {
      if (!isObject(value)) throw invalid(field, "an object");
      const mark = writer.beginMessage();
      writeMessage(field.message as MessageType, value);
      return writer.endMessage(mark);
    }
    case "bool":
      if (typeof value !== "boolean") throw invalid(field, "true or false");
      return writer.bool(value);
    case "string":
      if (typeof value !== "string" || !value.isWellFormed()) throw invalid(field, "a string");
      return writer.utf8(value);
    case "bytes": {
      if (typeof value === "string" && writeBase64(value)) return;
      throw invalid(field, "a base64 string");
    }
    default: {
      const integer = integerOf(value);
      const [min, max] = RANGES[field.kind];
      if (integer !== undefined && integer >= min && integer <= max) return writer.big(integer);
      const isEnum = field.kind === "enum";
      throw invalid(field, isEnum ? oneOf(field) : `an integer from ${min} to ${max}`);
    }
  }
}

function integerOf(value: unknown): bigint | undefined {
  if (typeof value === "bigint") return value;
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : undefined;
  if (typeof value !== "string") return undefined;
  if (INTEGER.test(value)) return BigInt(value);
  return NUMBER.test(value) ? integerOf(Number(value)) : undefined;
}

/**
 * Writes the bytes of standard or URL-safe base64, padded or not, after their length. Returns false
 * for invalid characters, which Buffer would silently skip.
 */
function writeBase64(given: string): boolean {
  // Line breaks are allowed, because the `base64` command wraps its output at 76 columns.
  const text = given.includes("\n") ? given.replace(/[\r\n]/g, "") : given;
  if (!STANDARD_BASE64.test(text) && !URL_BASE64.test(text)) return false;
  const rest = text.length % 4;
  if (rest === 1 || (rest !== 0 && text.endsWith("="))) return false;
  const length = Buffer.byteLength(text, "base64");
  writer.uint(length);
  writer.ensure(length);
  writer.length += writer.buffer.write(text, writer.length, length, "base64");
  return true;
}

function oneOf({ values }: JsonField): string {
  return `one of ${values.map(([name]) => name).join(", ")}`;
}

function invalid(field: JsonField, expected: string): InvalidJson {
  return new InvalidJson(
    `invalid value for ${field.kind} field ${field.name}: expected ${expected}`,
  );
}
