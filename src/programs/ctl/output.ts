/** Passes long output on in chunks, so that it is never in memory as a whole. */
import { ByteWriter } from "#base";

const CHUNK_BYTES = 64 * 1024;
const HEX_DIGITS = Buffer.from("0123456789abcdef");
const BACKSLASH = 0x5c;
const LETTER_X = 0x78;
const NEWLINE = 0x0a;

/** Output that is short, or a function that writes it. */
export type Printed = string | Uint8Array | ((out: Output) => void);

/** Calls `send` with the chunks of the output. It may keep them. */
export function sendPrinted(printed: Printed, send: (chunk: string | Uint8Array) => void): void {
  if (typeof printed !== "function") return send(printed);
  const out = new Output(send);
  printed(out);
  out.flush();
}

export class Output {
  readonly #send: (chunk: Uint8Array) => void;
  readonly #bytes = new ByteWriter(256);
  /** Follows `#bytes`. Short texts are joined first, because each encoding is a costly call. */
  #text = "";

  constructor(send: (chunk: Uint8Array) => void) {
    this.#send = send;
  }

  text(text: string): void {
    this.#text += text;
    if (this.#text.length >= CHUNK_BYTES) this.flush();
  }

  bytes(bytes: Uint8Array): void {
    this.#writer().raw(bytes);
  }

  /** Writes bytes and a newline; with `isHex`, as `\x61\x62`. */
  line(bytes: Uint8Array, isHex: boolean): void {
    const writer = this.#writer();
    if (isHex) writeHex(writer, bytes);
    else writer.raw(bytes);
    writer.byte(NEWLINE);
  }

  /** Writes a protobuf message, or a part of one. */
  encode<T>(encode: (writer: ByteWriter, message: T) => void, message: T): void {
    encode(this.#writer(), message);
  }

  flush(): void {
    if (this.#text !== "") this.#encodeText();
    if (this.#bytes.length > 0) this.#send(Buffer.from(this.#bytes.view()));
    this.#bytes.reset();
  }

  #writer(): ByteWriter {
    if (this.#text !== "") this.#encodeText();
    if (this.#bytes.length >= CHUNK_BYTES) this.flush();
    return this.#bytes;
  }

  #encodeText(): void {
    const writer = this.#bytes;
    // No UTF-16 code unit takes more than three bytes.
    writer.ensure(3 * this.#text.length);
    writer.length += writer.buffer.write(this.#text, writer.length);
    this.#text = "";
  }
}

function writeHex(writer: ByteWriter, bytes: Uint8Array): void {
  writer.ensure(4 * bytes.length);
  const { buffer } = writer;
  let to = writer.length;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at] as number;
    buffer[to++] = BACKSLASH;
    buffer[to++] = LETTER_X;
    buffer[to++] = HEX_DIGITS[byte >> 4] as number;
    buffer[to++] = HEX_DIGITS[byte & 15] as number;
  }
  writer.length = to;
}

/** Bytes as --hex shows them. */
export function hexText(bytes: Uint8Array): string {
  const writer = new ByteWriter(4 * bytes.length);
  writeHex(writer, bytes);
  return writer.view().toString();
}
