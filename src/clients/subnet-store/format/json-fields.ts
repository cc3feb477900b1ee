/** Reads JSON objects as Go does: field names are case-insensitive, and null means "not set". */
import { errorText } from "#base";

/** Input that does not have the required format. The message says what is wrong with it. */
export class FormatError extends Error {}

export class JsonFields {
  readonly #fields = new Map<string, { readonly name: string; readonly value: unknown }>();
  readonly #asked = new Set<string>();

  /** Throws FormatError unless `value` is an object. `what` names it in the message. */
  constructor(value: unknown, what: string) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      throw new FormatError(`${what} must be a JSON object`);
    }
    for (const [name, field] of Object.entries(value)) {
      this.#fields.set(name.toLowerCase(), { name, value: field });
    }
  }

  static parse(text: string, what: string): JsonFields {
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch (error) {
      throw new FormatError(`${what} is not valid JSON: ${errorText(error)}`);
    }
    return new JsonFields(value, what);
  }

  get(name: string): unknown {
    this.#asked.add(name.toLowerCase());
    return this.#fields.get(name.toLowerCase())?.value ?? undefined;
  }

  /**
   * Returns the field `name` as converted by `convert`, or undefined if it is not set. If `convert`
   * returns undefined, throws a FormatError that says the field must be `expected`.
   */
  read<T>(name: string, expected: string, convert: (value: unknown) => T | undefined) {
    const value = this.get(name);
    if (value === undefined) return undefined;
    const converted = convert(value);
    if (converted !== undefined) return converted;
    const shown = JSON.stringify(value).slice(0, 80);
    throw new FormatError(`${name} must be ${expected}, but is ${shown}`);
  }

  string(name: string): string | undefined {
    return this.read(name, "a string", (value) => (typeof value === "string" ? value : undefined));
  }

  boolean(name: string): boolean | undefined {
    return this.read(name, "true or false", (value) =>
      typeof value === "boolean" ? value : undefined,
    );
  }

  integer(name: string, max = Number.MAX_SAFE_INTEGER): number | undefined {
    return this.read(name, `an integer from 0 to ${max}`, (value) =>
      Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max
        ? Number(value)
        : undefined,
    );
  }

  object(name: string): JsonFields | undefined {
    const value = this.get(name);
    return value === undefined ? undefined : new JsonFields(value, name);
  }

  /** The object's field names that the parser never read. */
  get unknownNames(): string[] {
    return [...this.#fields].filter(([key]) => !this.#asked.has(key)).map(([, { name }]) => name);
  }
}

export function required<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new FormatError(`${name} is missing`);
  return value;
}

/** The result of `parse`, or the FormatError that it threw. */
export function attempt<T>(parse: () => T): T | FormatError {
  try {
    return parse();
  } catch (error) {
    if (error instanceof FormatError) return error;
    throw error;
  }
}
