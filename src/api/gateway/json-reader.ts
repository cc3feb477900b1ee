/**
 * Reads the JSON values of a request body one by one. Each is scanned for its size and depth before
 * JSON.parse sees it, which bounds the work that a hostile body can cause.
 */

/** Maximum JSON nesting. Each nested transaction takes three levels. */
const DEPTH_MAX = 200;
/** The maximum number of objects, arrays and elements in one request. */
const VALUES_MAX = 100_000;
/** The most digits that an integer can have and always be represented exactly by a double. */
const EXACT_DIGITS_MAX = 15;
/**
 * The most characters in a JSON number. A longer number is out of range for every field, and costly
 * to convert.
 */
const NUMBER_LENGTH_MAX = 32;

/** Prefixed to a duplicate key of an object, since JSON.parse would otherwise drop the first. */
export const REPEATED_NAME = "\0repeated:";
const STRING_OR_BRACE = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}]/g;
const BYTE_ORDER_MARK = /^(?:efbbbf|fffe|feff)/;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Thrown if a request is not valid JSON, or does not match its message type. The error message
 * never quotes a value, which could be a password.
 */
export class InvalidJson extends Error {
  override name = "InvalidJson";
}

export class JsonReader {
  readonly #bytes: Buffer;
  #at = 0;
  #hasLongNumber = false;
  /** The number of keys, at all depths, in the object that was scanned last. */
  #names = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /**
   * The next object, or undefined at the end. Integers that a double cannot hold are bigint.
   * Throws InvalidJson.
   */
  next(): object | undefined {
    const bytes = this.#bytes;
    while (isSpace(bytes[this.#at])) this.#at += 1;
    const start = this.#at;
    if (start === bytes.length) return undefined;
    if (bytes[start] !== 0x7b) {
      const hasMark = BYTE_ORDER_MARK.test(bytes.toString("hex", start, start + 3));
      const cause = hasMark ? ", not a byte order mark; send UTF-8 without one" : "";
      throw new InvalidJson(`expected a JSON object at byte ${start}${cause}`);
    }
    this.#at = this.#endOfObject(start);
    try {
      const text = utf8.decode(bytes.subarray(start, this.#at));
      const reviver = this.#hasLongNumber ? exactIntegers : undefined;
      const parsed = JSON.parse(text, reviver) as object;
      if (countNames(parsed) === this.#names) return parsed;
      return JSON.parse(markRepeatedNames(text), reviver) as object;
    } catch (error) {
      // The parser's own message quotes the input, which may hold a password.
      const position = /at position (\d+)/.exec(String(error))?.[1];
      const where = position === undefined ? "" : ` at character ${position}`;
      const what = error instanceof SyntaxError ? `syntax error${where}` : "not UTF-8";
      throw new InvalidJson(`invalid JSON: ${what}`);
    }
  }

  #endOfObject(start: number): number {
    const bytes = this.#bytes;
    let depth = 0;
    let values = 0;
    let digits = 0;
    this.#hasLongNumber = false;
    this.#names = 0;
    for (let at = start; at < bytes.length; at += 1) {
      const byte = bytes[at] as number;
      digits = byte >= 0x30 && byte <= 0x39 ? digits + 1 : 0;
      if (digits > EXACT_DIGITS_MAX) this.#hasLongNumber = true;
      if (byte === QUOTE) {
        at = endOfString(bytes, at);
      } else if (byte === 0x3a) {
        this.#names += 1;
      } else if (byte === 0x7d || byte === 0x5d) {
        if (--depth === 0) return at + 1;
      } else if (byte === 0x7b || byte === 0x5b || byte === 0x2c) {
        if (byte !== 0x2c && ++depth > DEPTH_MAX) {
          throw new InvalidJson(`JSON is nested more than ${DEPTH_MAX} levels deep`);
        }
        if (++values > VALUES_MAX) throw new InvalidJson(`JSON has more than ${VALUES_MAX} values`);
      }
    }
    throw new InvalidJson("unexpected EOF");
  }
}

function countNames(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  const children = Object.values(value);
  let count = Array.isArray(value) ? 0 : children.length;
  for (const child of children) count += countNames(child);
  return count;
}

/**
 * Adds the prefix `REPEATED_NAME` to each key that repeats within its object, so that JSON.parse
 * does not hide the duplicate. `json` must be valid JSON.
 */
function markRepeatedNames(json: string): string {
  const objects: Set<string>[] = [];
  return json.replace(STRING_OR_BRACE, (token: string, quoted?: string, colon?: string) => {
    if (token === "{") objects.push(new Set());
    else if (token === "}") objects.pop();
    if (quoted === undefined || colon === undefined) return token;
    const name = JSON.parse(quoted) as string;
    const seen = objects.at(-1);
    if (seen?.has(name) === true) return `${JSON.stringify(REPEATED_NAME + name)}:`;
    seen?.add(name);
    return token;
  });
}

function isSpace(byte: number | undefined): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

/** The position of a JSON string's closing quote, or the length of `bytes` if it has none. */
function endOfString(bytes: Buffer, start: number): number {
  const quote = bytes.indexOf(QUOTE, start + 1);
  if (quote < 0) return bytes.length;
  if (bytes[quote - 1] !== BACKSLASH) return quote;
  let at = start + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at;
}

function exactIntegers(_key: string, value: unknown, context?: { source?: string }): unknown {
  if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
  const source = context?.source ?? "";
  return source.length <= NUMBER_LENGTH_MAX && /^-?\d+$/.test(source) ? BigInt(source) : value;
}
