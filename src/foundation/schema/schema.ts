/**
 * Validates JSON from another host, a file or a browser. Unknown fields are kept, so that a record
 * written by a later release survives being changed by this one.
 */
import * as v from "@badrap/valita";
import { parseJson } from "#base";

type DeepReadonly<T> = unknown extends T
  ? T
  : { readonly [Name in keyof T]: DeepReadonly<T[Name]> };

/** The type of the values that a schema accepts. */
export type Infer<S extends v.Type> = DeepReadonly<v.Infer<S>>;

export const string = v.string();
export const number = v.number();
export const boolean = v.boolean();
export const unknown = v.unknown();
export const count = number.assert((value) => Number.isSafeInteger(value) && value >= 0);
/** A member or cluster ID. */
export const hexId = string.assert((value) => /^[0-9a-f]{1,16}$/.test(value));

export function oneOf<const T extends string>(...choices: T[]): v.Type<T> {
  return string.assert<T>((value) => choices.includes(value as T));
}

export function matches<T>(schema: v.Type<T>, value: unknown): value is T {
  return schema.try(value, { mode: "passthrough" }).ok;
}

/** Parses and validates `json`. Undefined if it is not JSON or does not match the schema. */
export function parseAs<T>(schema: v.Type<T>, json: string): T | undefined {
  const value = parseJson(json);
  return matches(schema, value) ? value : undefined;
}
