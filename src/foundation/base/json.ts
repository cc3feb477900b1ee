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
