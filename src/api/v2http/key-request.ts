/** Parses and validates a request for /v2/keys, with etcd's error codes in etcd's order. */
import { type Key, latin1FromText, quote } from "#base";
import type { HttpRequest } from "#io";
import { V2Code, V2Failure } from "#v2store";

export const KEYS_PATH = "/v2/keys";
/**
 * The most path segments in a key. Deep keys are costly, because every directory above a key stores
 * its whole path. A deeper key fails with "Invalid field".
 */
const KEY_DEPTH_MAX = 128;
/**
 * The most parameters in a request's query, and in its body. More fail with "Invalid POST form".
 */
const PARAMETERS_MAX = 1_000;
/** The latest expiry time. Log entries store times as int64 nanoseconds, which overflow in 2262. */
const EXPIRY_MS_MAX = 9_223_372_036_854;

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...["1", "t", "T", "true", "TRUE", "True"].map((text) => [text, true] as const),
  ...["0", "f", "F", "false", "FALSE", "False"].map((text) => [text, false] as const),
]);

/** The conditions that each kind of write evaluates. */
const CONDITIONS: ReadonlyMap<string, readonly string[]> = new Map([
  ["PUT", ["prevExist", "prevIndex", "prevValue"]],
  ["POST", []],
  ["DELETE", ["prevIndex", "prevValue"]],
]);
/** Matches the name of a parameter that is meant as a condition. */
const CONDITION = /^\W*prev(?!iew|ent)/i;

export interface KeyRequest {
  /** The normalized key: it starts with "/", and has no empty, "." or ".." segment. */
  readonly key: Key;
  readonly value: Key;
  readonly prevValue: Key;
  readonly prevIndex: bigint;
  readonly prevExist: boolean | undefined;
  readonly waitIndex: number;
  /** When the key expires, in Unix milliseconds; 0 if it has no TTL. */
  readonly expiresAtMs: number;
  readonly recursive: boolean;
  readonly sorted: boolean;
  readonly wait: boolean;
  readonly dir: boolean;
  readonly quorum: boolean;
  readonly stream: boolean;
  readonly refresh: boolean;
  readonly noValueOnSuccess: boolean;
}

type Request = Pick<HttpRequest, "method" | "target" | "headers" | "body">;

/** A request's parameters. Keeps the first parse failure, so callers can check once at the end. */
class Form {
  failure: V2Failure | undefined;
  readonly values = new Map<Key, Key>();

  fail(code: V2Code, cause: string): void {
    this.failure ??= new V2Failure(code, cause);
  }

  /** Parses URL-encoded parameters. If a name repeats, its first value is kept. */
  add(text: Key): void {
    const pairs = text.split("&", PARAMETERS_MAX + 1);
    if (pairs.length > PARAMETERS_MAX) {
      return this.fail(V2Code.INVALID_FORM, `more than ${PARAMETERS_MAX} parameters`);
    }
    for (const pair of pairs) {
      if (pair.includes(";"))
        this.fail(V2Code.INVALID_FORM, "invalid semicolon separator in query");
      const equals = pair.includes("=") ? pair.indexOf("=") : pair.length;
      const name = this.unescape(pair.slice(0, equals), true);
      const value = this.unescape(pair.slice(equals + 1), true);
      if (!this.values.has(name)) this.values.set(name, value);
    }
  }

  /**
   * Decodes URL escapes. Always returns a new string, because a slice would keep the whole request
   * in memory for as long as the store holds the key.
   */
  unescape(text: Key, isForm: boolean): Key {
    const bytes = Buffer.from(text, "latin1");
    if (!text.includes("%") && !text.includes("+")) return bytes.latin1Slice();
    let length = 0;
    for (let at = 0; at < bytes.length; at += 1) {
      let byte = bytes[at] as number;
      if (byte === 0x2b && isForm) byte = 0x20;
      else if (byte === 0x25) {
        byte = hexDigit(bytes[at + 1]) * 16 + hexDigit(bytes[at + 2]);
        if (Number.isNaN(byte)) {
          const escape = latin1FromText(quote(bytes.subarray(at, at + 3)));
          this.fail(V2Code.INVALID_FORM, `invalid URL escape ${escape}`);
          return "";
        }
        at += 2;
      }
      bytes[length++] = byte;
    }
    return bytes.latin1Slice(0, length);
  }

  flag(name: string, quotes = '"'): boolean {
    const text = this.values.get(name);
    if (text === undefined) return false;
    const value = BOOLEANS.get(text);
    if (value === undefined) {
      this.fail(V2Code.INVALID_FIELD, `invalid value for ${quotes}${name}${quotes}`);
    }
    return value === true;
  }

  integer(name: string, code: V2Code): bigint {
    const text = this.values.get(name);
    if (text === undefined) return 0n;
    if (/^\d{1,32}$/.test(text) && BigInt(text) < 2n ** 64n) return BigInt(text);
    this.fail(code, `invalid value for "${name}"`);
    return 0n;
  }
}

/** The value of a hexadecimal digit, or NaN if the byte is not one. */
function hexDigit(byte = 0): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : Number.NaN;
}

/** Parses a /v2/keys request. A TTL is added to `nowMs`, the wall time, to get the expiry time. */
export function parseKeyRequest(request: Request, nowMs: number): KeyRequest | V2Failure {
  const { target, method } = request;
  const form = new Form();
  const mark = target.includes("?") ? target.indexOf("?") : target.length;
  if (hasFormBody(request, "PUT", "POST")) form.add(request.body.latin1Slice());
  if (mark < target.length) form.add(target.slice(mark + 1));
  if (hasFormBody(request, "DELETE")) addConditions(form, request.body.latin1Slice());
  // Published clients spell the condition this way, which etcd ignores.
  const exists = form.values.get("prevExists");
  if (exists !== undefined && !form.values.has("prevExist")) {
    form.values.delete("prevExists");
    form.values.set("prevExist", exists);
  }
  const key = keyOf(form, target.slice(0, mark));
  const prevIndex = form.integer("prevIndex", V2Code.INDEX_NOT_A_NUMBER);
  const waitIndex = Number(form.integer("waitIndex", V2Code.INDEX_NOT_A_NUMBER));
  const recursive = form.flag("recursive");
  const sorted = form.flag("sorted");
  const wait = form.flag("wait");
  const dir = form.flag("dir");
  const quorum = form.flag("quorum");
  const stream = form.flag("stream");
  if (wait && method !== "GET") {
    form.fail(V2Code.INVALID_FIELD, '"wait" can only be used with GET requests');
  }
  const prevValue = form.values.get("prevValue");
  if (prevValue === "") form.fail(V2Code.PREV_VALUE_REQUIRED, '"prevValue" cannot be empty');
  const noValueOnSuccess = form.flag("noValueOnSuccess");
  const expiresAtMs = expiryOf(form, nowMs);
  const prevExist = form.values.has("prevExist") ? form.flag("prevExist", "") : undefined;
  const refresh = form.flag("refresh", "");
  const value = form.values.get("value") ?? "";
  if (refresh && value !== "")
    form.fail(V2Code.VALUE_ON_REFRESH, "A value was provided on a refresh");
  if (refresh && expiresAtMs === 0) form.fail(V2Code.TTL_REQUIRED_ON_REFRESH, "No TTL value set");
  refuseIgnoredConditions(form, method);
  return (
    form.failure ?? {
      key,
      value,
      prevValue: prevValue ?? "",
      prevIndex,
      prevExist,
      waitIndex,
      expiresAtMs,
      recursive,
      sorted,
      wait,
      dir,
      quorum,
      stream,
      refresh,
      noValueOnSuccess,
    }
  );
}

/**
 * Takes the conditions from the body of a DELETE, where `curl -d` puts them. etcd ignores that
 * body, and deletes the key whatever they say.
 */
function addConditions(form: Form, body: Key): void {
  for (const pair of body.split("&", PARAMETERS_MAX)) if (CONDITION.test(pair)) form.add(pair);
}

/** Refuses a write with a condition that would not be evaluated, such as a misspelled one. */
function refuseIgnoredConditions(form: Form, method: string): void {
  const known = CONDITIONS.get(method);
  if (known === undefined) return;
  for (const [name, value] of form.values) {
    if (!CONDITION.test(name) || known.includes(name) || isImplied(method, name, value)) continue;
    const taken = known.length === 0 ? "none" : known.join(", ");
    form.fail(
      V2Code.INVALID_FIELD,
      `"${name}" is not a condition of ${method}, which has ${taken}`,
    );
  }
}

/** Whether a condition asks for nothing that the write does not do anyway. */
function isImplied(method: string, name: string, value: string): boolean {
  if (name === "prevIndex") return /^0+$/.test(value);
  return name === "prevExist" && BOOLEANS.get(value) === (method === "DELETE");
}

function hasFormBody({ method, headers }: Request, ...methods: string[]): boolean {
  const isForm = /^\s*application\/x-www-form-urlencoded\s*(?:;|$)/i;
  return methods.includes(method) && isForm.test(headers["content-type"] ?? "");
}

function keyOf(form: Form, path: string): Key {
  const start = path.indexOf(KEYS_PATH);
  if (start < 0) form.fail(V2Code.INVALID_FORM, "incorrect key prefix");
  const names: Key[] = [];
  for (const name of form.unescape(path.slice(start + KEYS_PATH.length), false).split("/")) {
    if (name === "..") names.pop();
    else if (name !== "" && name !== ".") names.push(name);
  }
  if (names.length > KEY_DEPTH_MAX) {
    form.fail(V2Code.INVALID_FIELD, `the key has more than ${KEY_DEPTH_MAX} levels`);
  }
  return `/${names.join("/")}`;
}

function expiryOf(form: Form, nowMs: number): number {
  if ((form.values.get("ttl") ?? "") === "") return 0;
  const ttlSeconds = Number(form.integer("ttl", V2Code.TTL_NOT_A_NUMBER));
  const expiresAtMs = Math.floor(nowMs) + ttlSeconds * 1000;
  if (expiresAtMs > EXPIRY_MS_MAX) form.fail(V2Code.TTL_NOT_A_NUMBER, '"ttl" is too large');
  return expiresAtMs;
}
