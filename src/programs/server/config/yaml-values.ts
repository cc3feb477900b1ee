/**
 * Parses a configuration file into values that know their place in it. The library resolves
 * aliases, tags and every style of scalar and collection.
 */
import { type Document, LineCounter, parseAllDocuments, visit } from "yaml";
import { errorText } from "#base";
import { ConfigError } from "./config-error.ts";

export interface Scalar {
  /** An integer is a bigint only if a number would round it. */
  readonly value: unknown;
  /** The scalar as a string. For a number or a boolean, as it was written. */
  readonly text: string;
  /** Its path, line and column. */
  readonly place: string;
  readonly isMergeKey: boolean;
}

/** Each key is an object of its own, so a mapping keeps its duplicates. */
export type Mapping = Map<Value, Value>;
export type Value = Scalar | Value[] | Mapping | null;

export interface Entry {
  readonly key: Scalar;
  readonly value: Value;
  readonly isMerged: boolean;
}

export function isScalar(value: Value): value is Scalar {
  return value !== null && "place" in value;
}

export function isNull(value: Value): boolean {
  return value === null || (isScalar(value) && value.value === null);
}

/** Returns each document's top-level mapping. Throws ConfigError with path, line and column. */
export function parseMappings(path: string, text: string): Mapping[] {
  const lineCounter = new LineCounter();
  // These end a line in YAML 1.1. The parser does not know them, and could read keys as a comment.
  const lines = text.split(/\r\n|[\n\r\u0085\u2028\u2029]/);
  const documents = parseAllDocuments(lines.join("\n"), {
    lineCounter,
    logLevel: "error",
    // As in etcd: yes, no, on and off are booleans, and duplicate keys are allowed.
    version: "1.1",
    uniqueKeys: false,
    intAsBigInt: true,
  });
  return documents.map((document) => mappingOf(document, { path, lines, lineCounter }));
}

interface Source {
  readonly path: string;
  readonly lines: readonly string[];
  readonly lineCounter: LineCounter;
}

function mappingOf(document: Document.Parsed, { path, lines, lineCounter }: Source): Mapping {
  const at = (offset: number): string => {
    const { line, col } = lineCounter.linePos(offset);
    return `${path}:${line}:${col}`;
  };
  const [mistake] = document.errors;
  if (mistake !== undefined) {
    const isTooDeep = document.errors.some(({ code }) => code === "RESOURCE_EXHAUSTION");
    const reason = isTooDeep
      ? "the configuration is nested too deeply"
      : (mistake.message.split(/ at line \d+|\n/)[0] as string);
    const line = lines[lineCounter.linePos(mistake.pos[0]).line - 1];
    const hint = line?.includes("\u00a0") ? "; replace the line's no-break space with a space" : "";
    throw new ConfigError(`${at(mistake.pos[0])}: ${reason}${hint}`);
  }
  visit(document, {
    Scalar: (_, node) => {
      const { value, source = "", range } = node;
      node.value = {
        value:
          typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value,
        text: value instanceof Buffer ? value.toString() : source,
        place: at(range?.[0] ?? 0),
        isMergeKey: source === "<<" && (node.tag?.endsWith(":merge") ?? node.type === "PLAIN"),
      } satisfies Scalar;
      // The library's own merge has another precedence than etcd's. See `entriesOf`.
      delete node.addToJSMap;
    },
  });
  let top: Value;
  try {
    top = document.toJS({ mapAsMap: true }) as Value;
  } catch (error) {
    throw new ConfigError(`${path}: ${errorText(error)}`);
  }
  if (top instanceof Map) return top;
  if (isNull(top)) return new Map();
  const place = at(document.contents?.range[0] ?? 0);
  throw new ConfigError(`${place}: expected a mapping of keys to values`);
}

/**
 * A mapping's entries, with merged ones in the place of their `<<`. In etcd the last entry of a key
 * wins, whereas in the YAML standard a merged entry never does.
 */
export function entriesOf(mapping: Mapping, outer: readonly Mapping[] = []): Entry[] {
  return [...mapping].flatMap(([key, value]) => {
    if (!isScalar(key)) return [];
    if (!key.isMergeKey) return [{ key, value, isMerged: outer.length > 0 }];
    const within = [...outer, mapping];
    return (Array.isArray(value) ? value.toReversed() : [value]).flatMap((source) => {
      if (source instanceof Map && !within.includes(source)) return entriesOf(source, within);
      throw new ConfigError(`${key.place}: "<<" takes another mapping, or a list of them`);
    });
  });
}
