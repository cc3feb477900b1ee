/**
 * Schemas for messages off the hot path. A schema maps each field name to its number and kind, and
 * the message's TypeScript type is derived from it:
 *
 *     const DowngradeInfoSchema = message("etcdserverpb.DowngradeInfo", {
 *       enabled: [1, "bool"],
 *       targetVersion: [2, "string"],
 *     });
 *
 * Schemas cost nothing to load, whereas protobuf's runtime descriptors would add 90 modules, 12 MB
 * and 50 ms to every start. `npm run proto` generates cold-schemas.ts from those descriptors.
 */

/** The TypeScript type to which each protobuf scalar type is decoded. */
interface Scalars {
  bool: boolean;
  enum: number;
  uint32: number;
  int64: bigint;
  uint64: bigint;
  string: string;
  bytes: Buffer;
}

export type Scalar = keyof Scalars;

/**
 * A field's number and kind. "list" marks repeated strings, bytes or messages (packed numbers are
 * not supported). "map" marks a map from string to message.
 */
export type Field =
  | readonly [number: number, kind: Scalar | Schema]
  | readonly [number: number, kind: "string" | "bytes" | Schema, many: "list"]
  | readonly [number: number, kind: Schema, many: "map"];

/** Fields must be listed in numeric order, which is their order on the wire. */
export type Fields = Readonly<Record<string, Field>>;

/** What JSON needs to know about a message, beside the numbers and kinds of its fields. */
export interface Spelling {
  /** The names in the .proto file, for the fields whose name there is not their snake case. */
  readonly names?: Readonly<Record<string, string>> | undefined;
  /** The values of each field of the kind "enum". */
  readonly enums?: Readonly<Record<string, Readonly<Record<string, number>>>> | undefined;
}

/** A function stands for a message that contains the present one. */
type DescribedKind = Scalar | Description | (() => Description);

/** Describes any message to the JSON gateway, also one that only a hand-written codec handles. */
export interface Description extends Spelling {
  readonly typeName: string;
  readonly fields: Readonly<
    Record<string, readonly [number: number, kind: DescribedKind, label?: "list" | "map" | "oneof"]>
  >;
}

export interface Schema<F extends Fields = Fields> extends Spelling {
  readonly typeName: string;
  readonly fields: F;
}

export function message<const F extends Fields>(
  typeName: string,
  fields: F,
  spelling?: Spelling,
): Schema<F> {
  return { typeName, fields, names: spelling?.names, enums: spelling?.enums };
}

export function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

type OneShape<K> =
  K extends Schema<infer F> ? MessageShape<F> : K extends Scalar ? Scalars[K] : never;

type FieldShape<F extends Field> = F extends readonly [number, infer K, "list"]
  ? OneShape<K>[]
  : F extends readonly [number, infer K, "map"]
    ? Record<string, OneShape<K>>
    : F[1] extends Schema
      ? OneShape<F[1]> | undefined
      : OneShape<F[1]>;

/** A decoded message. Every field is present; a nested message that was not sent is undefined. */
export type MessageShape<F extends Fields> = { -readonly [K in keyof F]: FieldShape<F[K]> };

type OneInit<K> =
  K extends Schema<infer F>
    ? MessageInit<F>
    : K extends "bytes"
      ? Uint8Array
      : K extends Scalar
        ? Scalars[K]
        : never;

type FieldInit<F extends Field> = F extends readonly [number, infer K, "list"]
  ? readonly OneInit<K>[]
  : F extends readonly [number, infer K, "map"]
    ? Readonly<Record<string, OneInit<K>>>
    : OneInit<F[1]>;

/** A message to encode. Fields that are absent or undefined have their zero value. */
export type MessageInit<F extends Fields> = {
  readonly [K in keyof F]?: FieldInit<F[K]> | undefined;
};
