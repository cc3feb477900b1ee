/** Decodes values for display, and recognizes secrets. */
import { type Document, isCollection, parseDocument, Scalar, visit } from "yaml";
import {
  hexDump,
  kubernetesKind,
  plain,
  prettyJson,
  prettyKubernetes,
  prettyProtobuf,
  readableText,
} from "#key-view";
import type { ValueFormat } from "./api.ts";

const SHOWN_CHARACTERS_MAX = 200_000;
/** Larger values are not parsed as YAML, because parsing is slow and blocks all other requests. */
const YAML_BYTES_MAX = 64 * 1024;

const WORD = /^[a-z][\w./-]*$/i;
const KEYWORD = /^(?:y|n|yes|no|on|off|true|false|null|e[-+]?\d+)$/i;

const SECRET_WORD = "secret|passw(?:or)?d|token|credential|(?:private|api|access)[-_]?key";
const SECRET_KEY = new RegExp(`${SECRET_WORD}|\\.key$`, "i");
const SECRET_VALUE = new RegExp(
  `PRIVATE KEY-----|(?:${SECRET_WORD})s?["']?\\s{0,8}[:=]|://[^\\s/:@]{0,99}:[^\\s/@]{1,199}@`,
  "i",
);

/** Guesses from the key's name and the value's content whether the value is a secret. */
export function isSecret(key: Buffer, value: Buffer): boolean {
  return (
    SECRET_KEY.test(key.toString("latin1")) ||
    kubernetesKind(value) === "Secret" ||
    SECRET_VALUE.test(value.toString("latin1"))
  );
}

/** The formats that fit a value, the best first. */
export function formatsOf(value: Buffer): [ValueFormat, ...ValueFormat[]] {
  const text = readableText(value);
  if (text === undefined) return asProtobuf(value) === undefined ? ["hex"] : ["protobuf", "hex"];
  const isJson = /^\s*[[{]/.test(text) && prettyJson(text, plain) !== undefined;
  const isYaml = parseYaml(text) !== undefined;
  if (isJson) return isYaml ? ["json", "yaml", "text", "hex"] : ["json", "text", "hex"];
  return isYaml ? ["text", "yaml", "hex"] : ["text", "hex"];
}

/** Formats a value for display. If it is not valid in `format`, falls back to text, then to hex. */
export function render(value: Buffer, format: ValueFormat): string {
  const whole = decode(value, format) ?? readableText(value) ?? hexDump(value);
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
  if (format === "hex") return hexDump(value);
  if (format === "protobuf") return asProtobuf(value);
  const text = readableText(value);
  if (text === undefined || format === "text") return text;
  if (format === "json") return prettyJson(text, plain);
  // Convert only JSON. A YAML value is shown as stored, since reformatting could turn 1.10 into
  // 1.1.
  const document = prettyJson(text, plain) === undefined ? undefined : parseYaml(text);
  return document === undefined ? text : jsonAsYaml(document);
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
