/** Prints a decoded object in the layout of `kubectl get -o yaml`, with colors. */
import { quote } from "#base";
import type { Paint } from "../paint.ts";
import type { DecodedValue } from "./decode.ts";

/**
 * ASCII text that needs no quotes: it does not start with a YAML indicator, and contains nothing
 * that would end a key or start a comment.
 */
const PLAIN = /^(?!.*(?::$|: | #| $))(?:[\w/$(.]|--?[\w-])[ -~]*$/;
/** What YAML 1.1 or 1.2 would read as something other than a string. */
const NOT_TEXT = [
  /^(?:y|n|yes|no|on|off|true|false|null|-?\.(?:inf|nan)|---.*)$/i,
  /^-?(?:0[box]\w+|[\d_:]*(?:\.[\d_]*)?(?:e[-+]?\d+)?)$/i,
  /^\d{4}-\d\d?-\d\d?(?:[t ]|$)/i,
];
/**
 * Text that fits a block scalar: printable, with an unindented first line and at most one final
 * line feed.
 */
const BLOCK = /^(?![ \n])(?![^]*\n *\n$)(?![^]*\n +$)[ \n\p{L}\p{M}\p{N}\p{P}\p{S}]*$/u;

/** Renders `tree` as lines of YAML, without line feeds. */
export function yamlLines(tree: DecodedValue, paint: Paint): string[] {
  if (Array.isArray(tree)) {
    if (tree.length === 0) return ["[]"];
    return tree.flatMap((item) => {
      const [first, ...rest] = yamlLines(item, paint);
      return [`- ${first}`, ...rest.map(indent)];
    });
  }
  if (tree instanceof Map) {
    if (tree.size === 0) return ["{}"];
    return [...tree]
      .sort(([a], [b]) => compareKeys(a, b))
      .flatMap(([key, value]) => entryLines(key, value, paint));
  }
  if (typeof tree !== "string") return [paint("number", String(tree))];
  if (!tree.includes("\n") || !BLOCK.test(tree)) return [paint("text", scalar(tree))];
  const lines = tree.replace(/\n$/, "").split("\n");
  return [tree.endsWith("\n") ? "|" : "|-", ...lines.map((line) => line && paint("text", line))];
}

function entryLines(key: string | number, value: DecodedValue, paint: Paint): string[] {
  const name = `${paint("name", typeof key === "number" ? String(key) : scalar(key))}:`;
  const lines = yamlLines(value, paint);
  if (Array.isArray(value) && value.length > 0) return [name, ...lines];
  if (value instanceof Map && value.size > 0) return [name, ...lines.map(indent)];
  return [`${name} ${lines[0]}`, ...lines.slice(1).map(indent)];
}

/** Names in alphabetical order, then numbers. */
function compareKeys(a: string | number, b: string | number): number {
  if (typeof a !== typeof b) return typeof a === "string" ? -1 : 1;
  return a < b ? -1 : 1;
}

function indent(line: string): string {
  return line === "" ? line : `  ${line}`;
}

/**
 * Formats a YAML string, with Go's quoting if it needs quotes. Go's escapes are valid in YAML, and
 * keep control characters from reaching the terminal.
 */
function scalar(text: string): string {
  const isPlain = PLAIN.test(text) && !NOT_TEXT.some((pattern) => pattern.test(text));
  return isPlain || text === "." ? text : quote(text);
}
