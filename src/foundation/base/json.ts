/** Lenient readers of JSON. To check a whole document strictly, use the module `schema`. */

/** Parses `text`. Returns undefined if it is not valid JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** The fields of a JSON object, to be checked by the caller. Undefined for any other text. */
export function parseJsonObject(text: string): Record<string, unknown> | undefined {
  const value = parseJson(text);
  const isObject = typeof value === "object" && value !== null;
  return isObject ? (value as Record<string, unknown>) : undefined;
}

/** The strings of an array; none if `value` is not an array. */
export function stringsOf(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((item) => typeof item === "string") : [];
}

const RAW = JSON as JSON & {
  rawJSON(text: string): object;
  isRawJSON(value: unknown): value is { readonly rawJSON: string };
};

/**
 * Like `parseJson`, but rounds no number. Each becomes an object that `exactNumberText` reads, and
 * that `JSON.stringify` writes as it was.
 */
export function parseExactJson(text: string): unknown {
  if (parseJson(text) === undefined) return undefined;
  return JSON.parse(text, (_name, value: unknown, context?: { source?: string }) =>
    typeof value === "number" ? RAW.rawJSON(context?.source ?? "") : value,
  );
}

/** The text of a number from `parseExactJson`. Undefined for any other value. */
export function exactNumberText(value: unknown): string | undefined {
  return RAW.isRawJSON(value) ? value.rawJSON : undefined;
}
