/**
 * Decodes all text that users supply in files and streams: UTF-8, or UTF-16 with a byte order mark,
 * with any line endings. Do not use it for values or HMAC secrets, which must be kept byte for
 * byte. It has its own entry point, because the client library must load no package.
 */
import { getBOMEncoding, legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

/** Text in an unsupported encoding. The message gives the source and remedy, never the content. */
class EncodingError extends Error {
  override readonly name = "EncodingError";

  constructor(source: string) {
    super(`${source} is not valid UTF-8, or UTF-16 with a byte order mark; save it as UTF-8`);
  }
}

export interface TextOptions {
  /**
   * Whether invalid bytes become U+FFFD instead of causing an error. Use it for formats whose
   * comments may be in any encoding. The parser must then reject U+FFFD outside comments.
   */
  readonly replacesInvalid?: boolean;
}

/** How text begins that is really UTF-32, or UTF-16 without a mark. */
const MISREAD = /^.?\0/s;

/** A whole input, without its byte order mark and with "\n" as line end. Throws EncodingError. */
export function userText(bytes: Uint8Array, source: string, options: TextOptions = {}): string {
  const text = legacyHookDecode(bytes);
  const isInvalid = options.replacesInvalid !== true && text.includes("\ufffd");
  if (isInvalid || MISREAD.test(text)) throw new EncodingError(source);
  return text.replaceAll(/\r\n?/g, "\n");
}

/** Whether `bytes`, the beginning of an input, end with a whole line feed. */
export function endsLine(bytes: Uint8Array): boolean {
  return bytes.subarray(-2).includes(0x0a) && legacyHookDecode(bytes).endsWith("\n");
}

/** The mark of UTF-16 with which `bytes` begin, if any. The rest of their stream needs it too. */
export function markOf(bytes: Buffer): Buffer {
  return bytes.subarray(0, getBOMEncoding(bytes)?.startsWith("utf-16") === true ? 2 : 0);
}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

async function* decoded(chunks: Chunks, source: string): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let held = Buffer.alloc(0);
  const decode = (stream: boolean): string => {
    decoder ??= new TextDecoder(getBOMEncoding(held) ?? "utf-8", { fatal: true });
    try {
      return decoder.decode(held, { stream });
    } catch {
      throw new EncodingError(source);
    } finally {
      held = Buffer.alloc(0);
    }
  };
  for await (const chunk of chunks) {
    held = Buffer.concat([held, chunk]);
    // One byte may be half of a mark. But a user at a terminal may await the response to a line.
    if (decoder !== undefined || held.length > 1 || endsLine(held)) yield decode(true);
  }
  yield decode(false);
}

/**
 * The lines of a stream as they arrive, each with "\n"; the last may have none. Throws
 * EncodingError, and RangeError for a line longer than `lengthMax`.
 */
export async function* userLines(
  chunks: Chunks,
  source: string,
  lengthMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<string> {
  let rest = "";
  let followsReturn = false;
  for await (const text of decoded(chunks, source)) {
    if (text === "") continue;
    const lines = text.slice(followsReturn && text[0] === "\n" ? 1 : 0).split(/\r\n?|\n/);
    followsReturn = text.endsWith("\r");
    lines[0] = rest + lines[0];
    if (lines[0].length > lengthMax) throw new RangeError("input line too long");
    if (lines.some((line) => MISREAD.test(line))) throw new EncodingError(source);
    rest = lines.pop() ?? "";
    for (const line of lines) yield `${line}\n`;
  }
  if (rest !== "") yield rest;
}
