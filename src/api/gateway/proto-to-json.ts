/**
 * Converts a protobuf message to JSON as its bytes arrive, so that a large response is never held
 * in memory whole. As in etcd, the JSON uses the proto field names, has 64-bit integers as strings,
 * and omits default values.
 *
 * The elements of a repeated field must be adjacent in the input. Our own encoders, which produce
 * all of the input, write them that way.
 */
import { assert, ByteReader } from "#base";
import type { JsonField, MessageType } from "./schema.ts";

const EMPTY = Buffer.alloc(0);

/** A message whose closing brace is still to come. */
interface Frame {
  readonly type: MessageType;
  /** The byte offset at which this nested message ends, counted from the outermost one's start. */
  readonly end: number;
  last: JsonField | undefined;
}

export class ProtoToJson {
  readonly #frames: Frame[];
  #text = "{";
  /** The bytes of an incomplete field at the end of the previous chunk. */
  #rest: Buffer = EMPTY;
  /** Byte offset of the input that is not yet transcoded (`#rest`) in the outermost message. */
  #offset = 0;
  /** How much is left of a `bytes` value whose opening quote has been written. */
  #valueBytesLeft = 0;

  constructor(type: MessageType, lengthBytes: number) {
    this.#frames = [{ type, end: lengthBytes, last: undefined }];
  }

  get isComplete(): boolean {
    return this.#frames.length === 0;
  }

  /**
   * Transcodes the next chunk, and returns the JSON of the fields that are now complete. The caller
   * may reuse `chunk` afterwards.
   */
  push(chunk: Buffer): string {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    const reader = new ByteReader(bytes);
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      if (this.#valueBytesLeft > 0 && !this.#readValue(reader)) break;
      const start = reader.pos;
      assert(this.#offset + start <= frame.end, "a field runs past the end of its message");
      if (this.#offset + start === frame.end) {
        this.#text += frame.last?.isRepeated === true ? "]}" : "}";
        this.#frames.pop();
      } else if (!this.#readField(reader, frame)) {
        reader.pos = start;
        break;
      }
    }
    this.#offset += reader.pos;
    this.#rest = reader.pos === bytes.length ? EMPTY : Buffer.from(bytes.subarray(reader.pos));
    const text = this.#text;
    this.#text = "";
    return text;
  }

  /** Transcodes the next field. Returns false if its bytes have not all arrived yet. */
  #readField(reader: ByteReader, frame: Frame): boolean {
    if (!hasVarint(reader)) return false;
    const tag = reader.tag();
    const field = frame.type.byTag.get(tag);
    assert((tag & 7) === 0 || (tag & 7) === 2, "etcd's API has no fixed-width fields");
    if (!hasVarint(reader)) return false;
    if ((tag & 7) === 0) {
      const start = reader.pos;
      const isZero = !reader.bool();
      if (field === undefined || (isZero && isOptional(field))) return true;
      reader.pos = start;
      this.#add(frame, field, varintToJson(reader, field));
      return true;
    }
    const length = reader.uint();
    const start = reader.pos;
    if (field?.message !== undefined) {
      this.#add(frame, field, "{");
      this.#frames.push({
        type: field.message,
        end: this.#offset + start + length,
        last: undefined,
      });
      return true;
    }
    if (field?.kind === "bytes" && length > 0) {
      this.#add(frame, field, '"');
      this.#valueBytesLeft = length;
      return true;
    }
    if (start + length > reader.end) return false;
    reader.pos += length;
    if (field === undefined || (length === 0 && isOptional(field))) return true;
    this.#add(frame, field, JSON.stringify(reader.buffer.toString("utf8", start, reader.pos)));
    return true;
  }

  /** Transcodes what has arrived of a `bytes` value. Returns false if more is to come. */
  #readValue(reader: ByteReader): boolean {
    const start = reader.pos;
    const arrived = reader.end - start;
    const isWhole = arrived >= this.#valueBytesLeft;
    // Base64 pads anything but a multiple of three bytes.
    const count = isWhole ? this.#valueBytesLeft : arrived - (arrived % 3);
    reader.pos += count;
    this.#valueBytesLeft -= count;
    this.#text += reader.buffer.toString("base64", start, reader.pos);
    if (isWhole) this.#text += '"';
    return isWhole;
  }

  #add(frame: Frame, field: JsonField, json: string): void {
    const { last } = frame;
    frame.last = field;
    if (last === field && field.isRepeated) this.#text += ",";
    else if (last === undefined) this.#text += field.opening;
    else this.#text += (last.isRepeated ? "]," : ",") + field.opening;
    this.#text += json;
  }
}

/** Whether the field is left out when it has its default value. */
function isOptional(field: JsonField): boolean {
  return !field.isRepeated && !field.isOneof;
}

function hasVarint({ buffer, pos, end }: ByteReader): boolean {
  for (let at = pos; at < end; at += 1) if ((buffer[at] as number) < 0x80) return true;
  return false;
}

/** A number where that is exact, because it converts to text faster than a bigint. */
function integerOf(reader: ByteReader, { kind }: JsonField): number | bigint {
  const start = reader.pos;
  const value = reader.uint();
  if (Number.isSafeInteger(value)) return value;
  reader.pos = start;
  return kind === "int64" ? reader.bigInt() : reader.bigUint();
}

function varintToJson(reader: ByteReader, field: JsonField): string {
  switch (field.kind) {
    case "bool":
      return String(reader.bool());
    case "int64":
    case "uint64":
      return `"${integerOf(reader, field)}"`;
    case "enum": {
      const value = reader.int32();
      const known = field.values.find(([, number]) => number === value);
      return known === undefined ? String(value) : `"${known[0]}"`;
    }
    default:
      return String(reader.int32() >>> 0);
  }
}
