/**
 * Decodes a Kubernetes object from protobuf into the same structure as its JSON form. A field that
 * the schema lacks, or that does not decode as its type, is kept under its field number.
 */
import { parseJson } from "#base";
import { readableText } from "../bytes.ts";
import { DEPTH_MAX, type RawField, readFields, type Value } from "../protobuf.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "./schema.ts";

/** Decoded fields by name. A field that the schema does not describe is keyed by its number. */
export type TreeMap = Map<string | number, DecodedValue>;
export type DecodedValue = null | boolean | number | bigint | string | DecodedValue[] | TreeMap;

/** The largest year that RFC 3339 can express is 9999. */
const SECONDS_MAX = 253_402_300_799n;
const NO_FIELDS: MessageSchema = new Map();
/**
 * The nesting limit for embedded JSON. It must fit managedFields, which nest as deep as their
 * object plus one level for each list.
 */
const JSON_DEPTH_MAX = 100;

/** Decodes a message by its schema. Returns undefined if `bytes` is not a valid message. */
export function decodeMessage(
  bytes: Buffer,
  schema: MessageSchema,
  depth = 0,
): TreeMap | undefined {
  const fields = depth < DEPTH_MAX ? readFields(bytes) : undefined;
  if (fields === undefined) return undefined;
  const tree: TreeMap = new Map();
  const unnamed = new Map<number, DecodedValue[]>();
  for (const { number, value } of fields) {
    const field = schema.get(number);
    if (field !== undefined && addField(tree, field, value, depth + 1)) continue;
    const values = unnamed.get(number) ?? [];
    values.push(guess(value, depth + 1));
    unnamed.set(number, values);
  }
  for (const [number, values] of unnamed) {
    tree.set(number, values.length === 1 ? (values[0] as DecodedValue) : values);
  }
  return tree;
}

/** Decodes `value` into `tree`. Returns false if it does not match the field's type. */
function addField(tree: TreeMap, field: FieldSchema, value: Value, depth: number): boolean {
  const { name, type, form } = field;
  if (form === "{}") return addEntry(tree, field, value, depth);
  const decoded = decodeValue(type, value, depth);
  if (decoded === undefined) return false;
  const earlier = tree.get(name);
  if (form === "[]") {
    if (Array.isArray(earlier)) earlier.push(decoded);
    else tree.set(name, [decoded]);
  } else if (name === "" && decoded instanceof Map) {
    // Prefix an inlined struct's field numbers, which could collide with the outer message's.
    for (const [key, it] of decoded) tree.set(typeof key === "number" ? `${type}.${key}` : key, it);
  } else if (form !== "?" || Boolean(decoded)) {
    tree.set(name, decoded);
  }
  return true;
}

function addEntry(tree: TreeMap, field: FieldSchema, value: Value, depth: number): boolean {
  const entry = value.kind === "bytes" ? readFields(value.bytes) : undefined;
  if (entry === undefined || entry.some(({ number }) => number > 2)) return false;
  const item = valueOf(entry, 2);
  const decoded = item === undefined ? null : decodeValue(field.type, item, depth);
  if (decoded === undefined) return false;
  const earlier = tree.get(field.name);
  const map: TreeMap = earlier instanceof Map ? earlier : new Map();
  tree.set(field.name, map.set(bytesOf(entry, 1).toString(), decoded));
  return true;
}

/** Decodes `value` as `type`. Returns undefined if it is not of that type. */
function decodeValue(type: string, value: Value, depth: number): DecodedValue | undefined {
  if (value.kind === "fixed") return undefined;
  if (value.kind === "number") {
    if (type === "bool") return value.value !== 0n;
    return type === "int" ? BigInt.asIntN(64, value.value) : undefined;
  }
  const { bytes } = value;
  if (type === "str") return bytes.toString();
  if (type === "bytes") return bytes.toString("base64");
  const schema = messageSchema(type);
  if (schema !== undefined) {
    const tree = decodeMessage(bytes, schema, depth);
    const isList = schema.get(1)?.name === "=" && tree?.size === Number(tree?.has("="));
    return isList ? (tree.get("=") ?? []) : tree;
  }
  const fields = readFields(bytes);
  return fields && decodeSpecial(type, fields);
}

/** Decodes the message types that Kubernetes' JSON shows as a single value, such as times. */
function decodeSpecial(type: string, fields: readonly RawField[]): DecodedValue | undefined {
  switch (type) {
    case "time":
    case "microtime":
      return fields.length === 0 ? null : timeOf(fields, type === "microtime");
    case "quantity":
      return bytesOf(fields, 1).toString();
    case "intstr":
      return integerOf(fields, 1) === 0n ? integerOf(fields, 2) : bytesOf(fields, 3).toString();
    case "json":
      return fields.length === 0 ? null : decodeJson(bytesOf(fields, 1));
    default:
      return undefined;
  }
}

function timeOf(fields: readonly RawField[], hasMicros: boolean): string | undefined {
  const seconds = integerOf(fields, 1);
  if (seconds > SECONDS_MAX || seconds < -SECONDS_MAX) return undefined;
  const whole = new Date(Number(seconds) * 1000).toISOString().slice(0, -".000Z".length);
  const micros = String(integerOf(fields, 2) / 1000n).padStart(6, "0");
  return hasMicros ? `${whole}.${micros}Z` : `${whole}Z`;
}

/** Parses embedded JSON, but keeps it as text if parsing would round a large integer. */
function decodeJson(bytes: Buffer): DecodedValue | undefined {
  let isExact = true;
  const convert = (json: unknown, depth: number): DecodedValue => {
    if (depth > JSON_DEPTH_MAX) isExact = false;
    if (typeof json === "number" && Math.abs(json) > Number.MAX_SAFE_INTEGER) isExact = false;
    if (!isExact) return null;
    if (typeof json !== "object" || json === null) return json as DecodedValue;
    if (Array.isArray(json)) return json.map((item) => convert(item, depth + 1));
    return new Map(Object.entries(json).map(([key, item]) => [key, convert(item, depth + 1)]));
  };
  const json = parseJson(bytes.toString());
  if (json === undefined) return undefined;
  const tree = convert(json, 0);
  return isExact ? tree : bytes.toString();
}

/**
 * Decodes a field whose type is unknown. Bytes become text if they are printable, otherwise a
 * message if they parse as one, and otherwise hex.
 */
function guess(value: Value, depth: number): DecodedValue {
  if (value.kind === "number") return value.value;
  const { bytes } = value;
  if (value.kind === "fixed") return `0x${Buffer.from(bytes).reverse().toString("hex")}`;
  // A leading line feed (0x0a) is also the tag of a string in field 1, so try a message first.
  const text = readableText(bytes);
  if (text !== undefined && !text.startsWith("\n")) return text;
  return decodeMessage(bytes, NO_FIELDS, depth) ?? text ?? `0x${bytes.toString("hex")}`;
}

function valueOf(fields: readonly RawField[], number: number): Value | undefined {
  return fields.findLast((field) => field.number === number)?.value;
}

/** The bytes of field `number`; empty if the field is missing or has another wire type. */
export function bytesOf(fields: readonly RawField[], number: number): Buffer {
  const value = valueOf(fields, number);
  return value?.kind === "bytes" ? value.bytes : Buffer.alloc(0);
}

function integerOf(fields: readonly RawField[], number: number): bigint {
  const value = valueOf(fields, number);
  return value?.kind === "number" ? BigInt.asIntN(64, value.value) : 0n;
}
