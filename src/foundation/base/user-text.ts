/**
 * Decodes all text that users supply in files and streams. It accepts UTF-8 and UTF-16, with or
 * without a byte order mark, and any line endings. Any other encoding is an error. Do not use it
 * for values or HMAC secrets, which must be kept byte for byte.
 */

/** Text in an unsupported encoding. The message gives the source and remedy, never the content. */
export class EncodingError extends Error {
  override readonly name = "EncodingError";
}

export interface TextOptions {
  /**
   * Whether invalid bytes become U+FFFD instead of causing an error. Use it for formats whose
   * comments may be in any encoding. The parser must then reject U+FFFD outside comments.
   */
  readonly replacesInvalid?: boolean;
}

const LINE_FEED = 0x0a;
/** Bytes needed to detect the encoding: the length of the longest byte order mark (UTF-32). */
const HEAD_BYTES = 4;

/** Decodes a stream chunk by chunk, and leaves line ends as they are. Throws EncodingError. */
export class UserTextDecoder {
  readonly #source: string;
  readonly #isStrict: boolean;
  #head: Buffer = Buffer.alloc(0);
  #decoder: InstanceType<typeof TextDecoder> | undefined;

  /** `source` names the input in errors: a path, or "stdin". */
  constructor(source: string, options: TextOptions = {}) {
    this.#source = source;
    this.#isStrict = options.replacesInvalid !== true;
  }

  /** Decodes the next chunk. An incomplete last character is kept for the next call. */
  push(chunk: Uint8Array): string {
    return this.#decode(chunk, true);
  }

  end(): string {
    return this.#decode(Buffer.alloc(0), false);
  }

  #decode(chunk: Uint8Array, stream: boolean): string {
    let bytes = chunk;
    if (this.#decoder === undefined) {
      this.#head = Buffer.concat([this.#head, chunk]);
      // Wait for enough bytes to detect the encoding, unless a line is already complete: a user at
      // a terminal may be waiting for a response to it.
      if (stream && this.#head.length < HEAD_BYTES && !this.#head.includes(LINE_FEED)) return "";
      this.#decoder = new TextDecoder(this.#encoding(), { fatal: this.#isStrict });
      bytes = this.#head;
    }
    try {
      return this.#decoder.decode(bytes, { stream });
    } catch {
      throw this.#error(
        this.#decoder.encoding === "utf-8"
          ? "is not valid UTF-8 (it may be Latin-1, Windows-1252 or binary)"
          : "begins as UTF-16 but is cut off or mixed with another encoding",
      );
    }
  }

  /** Detects the encoding by the byte order mark, or the zero bytes of a first ASCII character. */
  #encoding(): string {
    const head = this.#head.toString("hex", 0, HEAD_BYTES);
    if (/^(fffe0000|0000feff|000000..|..000000)/.test(head)) throw this.#error("is in UTF-32");
    if (/^(feff|00..)/.test(head)) return "utf-16be";
    return /^(fffe|..00)/.test(head) ? "utf-16le" : "utf-8";
  }

  #error(problem: string): EncodingError {
    return new EncodingError(`${this.#source} ${problem}; save it as UTF-8`);
  }
}

/** A whole input, without its byte order mark and with "\n" as line end. Throws EncodingError. */
export function userText(bytes: Uint8Array, source: string, options?: TextOptions): string {
  const decoder = new UserTextDecoder(source, options);
  return (decoder.push(bytes) + decoder.end()).replaceAll(/\r\n?/g, "\n");
}

/**
 * The lines of a stream as they arrive, each with "\n"; the last may have none. Throws
 * EncodingError, and RangeError for a line longer than `lengthMax`.
 */
export async function* userLines(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  source: string,
  lengthMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<string> {
  const decoder = new UserTextDecoder(source);
  let rest = "";
  let followsReturn = false;
  function* take(text: string): Generator<string> {
    if (text === "") return;
    const lines = text.slice(followsReturn && text[0] === "\n" ? 1 : 0).split(/\r\n?|\n/);
    followsReturn = text.endsWith("\r");
    lines[0] = rest + lines[0];
    if (lines[0].length > lengthMax) throw new RangeError("input line too long");
    rest = lines.pop() ?? "";
    for (const line of lines) yield `${line}\n`;
  }
  for await (const chunk of chunks) yield* take(decoder.push(chunk));
  yield* take(decoder.end());
  if (rest !== "") yield rest;
}

/**
 * Prepares a file of certificates, keys or revocation lists for OpenSSL. PEM is converted to plain
 * UTF-8, and anything else (DER) is returned unchanged. Throws EncodingError.
 */
export function userPem(bytes: Buffer, source: string): Buffer {
  const text = userText(bytes, source, { replacesInvalid: true });
  // Remove the byte order marks that remain inside PEM files joined with `cat`. OpenSSL would skip
  // a block that follows such a mark.
  return text.includes("-----BEGIN ") ? Buffer.from(text.replaceAll("\ufeff", "")) : bytes;
}
