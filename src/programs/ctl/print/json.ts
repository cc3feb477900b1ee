/**
 * JSON as Go's encoding/json writes etcd's structs: fields in the order of the struct, 64-bit
 * numbers in full, bytes in base64, and `<`, `>`, `&` and the line separators escaped.
 */
import { runeLength } from "#base";
import type { Output, Printed } from "../output.ts";

export type GoJson =
  | undefined
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | WrittenJson
  | readonly GoJson[]
  | { readonly [name: string]: GoJson };

type TextOutput = Pick<Output, "text">;

/** A function that writes one JSON value. */
type WrittenJson = (out: TextOutput) => void;

/** Encodes a value as JSON. Undefined fields are left out; null stands for Go's nil. */
export function goJson(value: GoJson): string {
  let json = "";
  writeJson({ text: (text) => void (json += text) }, value);
  return json;
}

/** A line with a value that may be large. */
export function jsonLine(value: GoJson): Printed {
  return (out) => {
    writeJson(out, value);
    out.text("\n");
  };
}

/** An array whose items are encoded only as they are written. */
export function jsonList<T>(items: readonly T[], jsonOf: (item: T) => string): WrittenJson {
  return (out) => {
    out.text("[");
    items.forEach((item, at) => out.text(at === 0 ? jsonOf(item) : `,${jsonOf(item)}`));
    out.text("]");
  };
}

function writeJson(out: TextOutput, value: GoJson): void {
  if (value === null || value === undefined) return out.text("null");
  if (typeof value === "function") return value(out);
  if (typeof value === "string") return out.text(jsonString(value));
  if (typeof value !== "object") return out.text(String(value));
  if (value instanceof Uint8Array) return out.text(`"${Buffer.from(value).toString("base64")}"`);
  const isArray = Array.isArray(value);
  let separator = "";
  out.text(isArray ? "[" : "{");
  for (const [name, field] of isArray ? value.entries() : Object.entries(value)) {
    if (!isArray && field === undefined) continue;
    out.text(isArray ? separator : `${separator}${jsonString(String(name))}:`);
    writeJson(out, field);
    separator = ",";
  }
  out.text(isArray ? "]" : "}");
}

/** Drops the fields that are zero, false or empty, as Go's JSON tag `omitempty` does. */
export function omitEmpty(fields: Readonly<Record<string, GoJson>>): Record<string, GoJson> {
  return Object.fromEntries(Object.entries(fields).filter(([, field]) => !isEmpty(field)));
}

function isEmpty(value: GoJson): boolean {
  if (value === null || value === undefined) return true;
  if (typeof value === "object") return "length" in value && value.length === 0;
  return value === 0 || value === 0n || value === "" || value === false;
}

/** Encodes a string as Go does. Lone surrogates become U+FFFD. */
function jsonString(text: string): string {
  return JSON.stringify(text.toWellFormed()).replace(/[<>&\u2028\u2029]|\\[bf\\]/g, (match) => {
    // An escaped backslash is matched so that a "b" or "f" after it is not read as an escape.
    if (match === "\\\\") return match;
    const code = match === "\\b" ? 8 : match === "\\f" ? 12 : match.charCodeAt(0);
    return `\\u${code.toString(16).padStart(4, "0")}`;
  });
}

/** Decodes UTF-8 as Go's JSON encoder does: each invalid byte becomes U+FFFD. */
export function goText(bytes: Uint8Array): string {
  let out = "";
  const all = Buffer.from(bytes);
  for (let at = 0; at < all.length;) {
    const length = runeLength(all, at);
    out += length === 0 ? "\ufffd" : all.toString("utf8", at, at + length);
    at += Math.max(1, length);
  }
  return out;
}
