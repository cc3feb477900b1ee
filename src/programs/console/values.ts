/** Decodes values for display. */
import { isUtf8 } from "node:buffer";
import { type Document, isCollection, parseDocument, Scalar, visit } from "yaml";
import {
  hexDump,
  plain,
  prettyJson,
  prettyKubernetes,
  prettyProtobuf,
  readableText,
} from "#key-view";
import type { ValueFormat } from "./api.ts";
import { isSecret } from "./secrets.ts";

const SHOWN_CHARACTERS_MAX = 200_000;
/** As many bytes as a hex dump shows in that many characters. */
const DUMP_BYTES_MAX = 40_000;
const EXCERPT_CHARACTERS_MAX = 120;
/** A value counts as text if, beyond the first, at most this share of it needs escapes. */
const ESCAPED_SHARE_MAX = 0.1;
const UNPRINTABLE = /(?![\t\n]|\r\n)[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
/** Larger values are not parsed as YAML, because parsing is slow and blocks all other requests. */
const YAML_BYTES_MAX = 64 * 1024;

const WORD = /^[a-z][\w./-]*$/i;
const KEYWORD = /^(?:y|n|yes|no|on|off|true|false|null|e[-+]?\d+)$/i;

/** The start of a value on one line, for a list. Undefined if it looks like a secret. */
export function excerptOf(key: Buffer, value: Buffer): string | undefined {
  if (value.length === 0) return "";
  if (isSecret(key, value)) return undefined;
  const text = (escapedText(value) ?? `${value.length} bytes of binary data`).replace(/\s+/g, " ");
  return text.length > EXCERPT_CHARACTERS_MAX ? `${text.slice(0, EXCERPT_CHARACTERS_MAX)}…` : text;
}

/** The formats that fit a value, the best first. */
export function formatsOf(value: Buffer): [ValueFormat, ...ValueFormat[]] {
  const text = readableText(value);
  if (text === undefined) {
    const others: [ValueFormat, ...ValueFormat[]] =
      escapedText(value) === undefined ? ["hex"] : ["text", "hex"];
    return asProtobuf(value) === undefined ? others : ["protobuf", ...others];
  }
  const isJson = /^\s*[[{]/.test(text) && prettyJson(text, plain) !== undefined;
  const isYaml = parseYaml(text) !== undefined;
  if (isJson) return isYaml ? ["json", "yaml", "text", "hex"] : ["json", "text", "hex"];
  return isYaml ? ["text", "yaml", "hex"] : ["text", "hex"];
}

/** Formats a value for display. If it is not valid in `format`, falls back to text, then to hex. */
export function render(value: Buffer, format: ValueFormat): string {
  const whole = decode(value, format) ?? escapedText(value) ?? hexDump(value, DUMP_BYTES_MAX);
  const hidden = whole.length - SHOWN_CHARACTERS_MAX;
  if (hidden <= 0) return whole;
  return `${whole.slice(0, SHOWN_CHARACTERS_MAX)}\n... and ${hidden} characters more`;
}

/**
 * The value as text for editing, or undefined if it is binary or contains a carriage return, which
 * a text area would turn into a line feed.
 */
export function editableText(value: Buffer): string | undefined {
  return value.includes("\r") ? undefined : readableText(value);
}

function decode(value: Buffer, format: ValueFormat): string | undefined {
  if (format === "hex") return hexDump(value, DUMP_BYTES_MAX);
  if (format === "protobuf") return asProtobuf(value);
  const text = readableText(value);
  if (text === undefined || format === "text") return text;
  if (format === "json") return prettyJson(text, plain);
  // Convert only JSON. A YAML value is shown as stored, since reformatting could turn 1.10 into
  // 1.1.
  const document = prettyJson(text, plain) === undefined ? undefined : parseYaml(text);
  return document === undefined ? text : jsonAsYaml(document);
}

/** The value as text, with `\xNN` for each unprintable byte. Undefined if it is mostly binary. */
function escapedText(value: Buffer): string | undefined {
  const isUnicode = isUtf8(value);
  const encoding = isUnicode ? "utf8" : "latin1";
  let escapes = 0;
  const text = value.toString(encoding).replace(isUnicode ? UNPRINTABLE : /[^\t\n -~]/g, (one) => {
    escapes += 1;
    return Buffer.from(one, encoding).toString("hex").replace(/../g, "\\x$&");
  });
  const isText = escapes <= Math.min(1 + value.length * ESCAPED_SHARE_MAX, value.length / 2);
  return isText ? text : undefined;
}

function asProtobuf(value: Buffer): string | undefined {
  return prettyKubernetes(value, plain) ?? prettyProtobuf(value, plain);
}

/**
 * Formats JSON as YAML. Only the layout changes, and quotes are dropped where no version of YAML
 * needs them.
 */
function jsonAsYaml(document: Document): string {
  visit(document, {
    Collection: (_, node) => {
      node.flow = node.items.length === 0;
    },
    Scalar: (_, node) => {
      const text = String(node.value);
      if (WORD.test(text) && !KEYWORD.test(text)) node.type = Scalar.PLAIN;
    },
  });
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true });
}

/**
 * Parses a YAML map or list, which includes JSON objects and arrays. Returns undefined for anything
 * else. Scalars are kept as strings, exactly as written.
 */
function parseYaml(text: string): Document | undefined {
  if (text.length > YAML_BYTES_MAX) return undefined;
  const document = parseDocument(text, { schema: "failsafe", logLevel: "silent" });
  return document.errors.length === 0 && isCollection(document.contents) ? document : undefined;
}
