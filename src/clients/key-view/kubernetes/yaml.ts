/** Prints a decoded object in the layout of `kubectl get -o yaml`, with colors. */
import { isScalar, type Pair, type ScalarTag, stringify, type Tags } from "yaml";
import { printableLines, quote } from "#base";
import type { Paint } from "../paint.ts";
import type { DecodedValue } from "./decode.ts";

/** Renders `tree` as YAML that versions 1.1 and 1.2 read alike, without a final line feed. */
export function yamlText(tree: DecodedValue, paint: Paint): string {
  return stringify(tree, {
    compat: "yaml-1.1",
    customTags: (tags) => tags.map((tag) => (isScalarTag(tag) ? forTerminal(tag, paint) : tag)),
    aliasDuplicateObjects: false,
    doubleQuotedAsJSON: true,
    indentSeq: false,
    lineWidth: 0,
    sortMapEntries: compareKeys,
  }).slice(0, -1);
}

function isScalarTag(tag: Tags[number]): tag is ScalarTag {
  return typeof tag === "object" && tag.collection === undefined;
}

/**
 * Adds colors to a kind of scalar. Text that could control the terminal gets Go's escapes, which
 * are valid in YAML. So does blank text, which the library writes as a block that loses spaces.
 */
function forTerminal(tag: ScalarTag, paint: Paint): ScalarTag {
  return {
    ...tag,
    stringify(item, context, ...callbacks) {
      const { value } = item;
      const isText = typeof value === "string";
      const text =
        isText && (printableLines(value) !== value || value.trim() === "")
          ? quote(value)
          : (tag.stringify?.(item, context, ...callbacks) ?? String(value));
      const role = context.implicitKey === true ? "name" : isText ? "text" : "number";
      return text.replace(/\S.*/g, (line) => paint(role, line));
    },
  };
}

/** Names in alphabetical order, then numbers. */
function compareKeys(...pairs: Pair[]): number {
  const [a = "", b = ""] = pairs.map(({ key }) =>
    isScalar<string | number>(key) ? key.value : "",
  );
  if (typeof a !== typeof b) return typeof a === "string" ? -1 : 1;
  return a < b ? -1 : 1;
}
