/**
 * Decodes protobuf without a schema, showing fields by number. A length-delimited field is guessed
 * to be a string if it is printable, else a message if it parses completely, else bytes.
 */
import { ByteReader, unlessMalformed } from "#base";
import { readableText } from "./bytes.ts";
import type { Paint } from "./paint.ts";

export const DEPTH_MAX = 24;
const SHOWN_BYTES_MAX = 32;
const FIELD_MAX = 100_000;

export type Value =
  | { readonly kind: "number"; readonly value: bigint }
  | { readonly kind: "fixed"; readonly bytes: Buffer }
  | { readonly kind: "bytes"; readonly bytes: Buffer };

export interface RawField {
  readonly number: number;
  readonly value: Value;
}

/**
 * Formats a protobuf message, one field per line. Returns undefined if `bytes` is empty or not a
 * valid message.
 */
export function prettyProtobuf(bytes: Buffer, paint: Paint, depth = 0): string | undefined {
  const fields = depth < DEPTH_MAX ? readFields(bytes) : undefined;
  if (fields === undefined || fields.length === 0) return undefined;
  const pad = "  ".repeat(depth);
  return fields
    .map(({ number, value }) => pad + paint("name", String(number)) + shown(value, paint, depth))
    .join("\n");
}

function shown(value: Value, paint: Paint, depth: number): string {
  switch (value.kind) {
    case "number":
      return `: ${paint("number", String(value.value))}`;
    case "fixed":
      return `: ${paint("number", `0x${Buffer.from(value.bytes).reverse().toString("hex")}`)}`;
    case "bytes": {
      const { bytes } = value;
      const text = readableText(bytes);
      if (text !== undefined) return `: ${paint("text", JSON.stringify(text))}`;
      const inner = prettyProtobuf(bytes, paint, depth + 1);
      if (inner !== undefined) return ` {\n${inner}\n${"  ".repeat(depth)}}`;
      const more = bytes.length > SHOWN_BYTES_MAX ? "..." : "";
      const hex = bytes.toString("hex", 0, SHOWN_BYTES_MAX);
      return `: ${paint("note", `<${bytes.length} bytes> ${hex}${more}`)}`;
    }
  }
}

/** Splits a protobuf message into its fields. Returns undefined if any part is malformed. */
export function readFields(bytes: Buffer): RawField[] | undefined {
  const reader = new ByteReader(bytes);
  const fields: RawField[] = [];
  return unlessMalformed(() => {
    while (reader.pos < reader.end) {
      const tag = reader.uint();
      const number = Math.floor(tag / 8);
      if (number < 1 || number > FIELD_MAX) return undefined;
      const value = readValue(reader, bytes, tag % 8);
      if (value === undefined) return undefined;
      fields.push({ number, value });
    }
    return fields;
  });
}

function readValue(reader: ByteReader, bytes: Buffer, wireType: number): Value | undefined {
  switch (wireType) {
    case 0:
      return { kind: "number", value: reader.bigUint() };
    case 1:
    case 5: {
      const lo = reader.pos;
      const hi = lo + (wireType === 1 ? 8 : 4);
      if (hi > reader.end) return undefined;
      reader.pos = hi;
      return { kind: "fixed", bytes: bytes.subarray(lo, hi) };
    }
    case 2:
      return { kind: "bytes", bytes: reader.bytes() };
    default:
      return undefined;
  }
}
