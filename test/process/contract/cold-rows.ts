/**
 * Pairs each table-driven schema with its generated protobuf schema, so that the codec
 * contract tests check it in the same way as the hand-written codecs.
 */
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { createRegistry } from "@bufbuild/protobuf";
import type { Prng } from "#base";
import { decodeMessage, encodeMessage, type Fields, type Schema } from "#wire";
import * as schemas from "../../../src/protocol/wire/cold-schemas.ts";
import { PROTO_FILES } from "../../../tools/generate/proto-files.ts";
import type { Row } from "./row.ts";

type Values = Record<string, unknown>;

const GENERATED: Registry = createRegistry(...PROTO_FILES);

/** All tables by type name, including nested ones. */
export const TABLES: ReadonlyMap<string, Schema> = collect();

function collect(): Map<string, Schema> {
  const tables = new Map<string, Schema>();
  const add = (table: Schema): void => {
    tables.set(table.typeName, table);
    for (const [, kind] of Object.values(table.fields)) if (typeof kind === "object") add(kind);
  };
  for (const one of Object.values(schemas)) if ("typeName" in one) add(one);
  return tables;
}

export function generatedOf(typeName: string): DescMessage {
  const generated = GENERATED.getMessage(typeName);
  if (generated === undefined) throw new Error(`${typeName} is generated from nothing`);
  return generated;
}

function scalarOf(kind: string, prng: Prng): unknown {
  if (prng.chance(0.2)) return undefined;
  const bits = BigInt(prng.uint32()) * BigInt(prng.pick([0, 1, 0x1_0000_0001]));
  switch (kind) {
    case "bool":
      return prng.chance(0.5);
    case "enum":
      return prng.pick([0, 1, 2, 2002, -1]);
    case "uint32":
      return prng.pick([0, 127, prng.uint32()]);
    case "int64":
      return BigInt.asIntN(64, bits);
    case "uint64":
      return BigInt.asUintN(64, bits);
    case "string":
      return prng.pick(["", "a", "Grüße\u0000", "x".repeat(prng.below(300))]);
    default:
      return prng.bytes(prng.below(200));
  }
}

/** Generates a random message for a table-driven schema, with some fields left out. */
export function valuesOf(table: Schema<Fields>, prng: Prng): Values {
  const values: Values = {};
  for (const [name, [, kind, many]] of Object.entries(table.fields)) {
    const one = (): unknown => {
      if (typeof kind === "object") return valuesOf(kind, prng);
      return scalarOf(kind, prng) ?? (kind === "string" ? "" : Buffer.alloc(0));
    };
    if (many === "list") values[name] = Array.from({ length: prng.below(4) }, one);
    else if (many === "map") values[name] = prng.chance(0.5) ? { "": one(), k: one() } : {};
    else if (typeof kind === "object") values[name] = prng.chance(0.3) ? undefined : one();
    else values[name] = scalarOf(kind, prng);
  }
  return values;
}

/** A common form for both codecs' messages: only the table's fields, with absent ones as zero. */
export function plain(table: Schema<Fields>, message: unknown): Values {
  const given = message as Values;
  const values: Values = {};
  for (const [name, [, kind, many]] of Object.entries(table.fields)) {
    const one = (value: unknown): unknown => {
      if (typeof kind === "object") return value === undefined ? undefined : plain(kind, value);
      return value instanceof Uint8Array ? Buffer.from(value).toString("hex") : value;
    };
    const value = given[name];
    if (many === "list") values[name] = ((value ?? []) as unknown[]).map(one);
    else if (many === "map") {
      const entries = Object.entries((value ?? {}) as Values);
      values[name] = Object.fromEntries(entries.map(([key, item]) => [key, one(item)]));
    } else values[name] = one(value ?? zeroOf(kind));
  }
  return values;
}

function zeroOf(kind: string | Schema): unknown {
  if (typeof kind === "object") return undefined;
  if (kind === "bool") return false;
  if (kind === "enum" || kind === "uint32") return 0;
  if (kind === "int64" || kind === "uint64") return 0n;
  return kind === "string" ? "" : Buffer.alloc(0);
}

/** The reference decoder does not support maps, so tables with a map are tested separately. */
export const COLD_ROWS: readonly Row[] = [...TABLES.values()]
  .filter((table) => Object.values(table.fields).every(([, , many]) => many !== "map"))
  .map((table) => ({
    name: table.typeName,
    schema: generatedOf(table.typeName),
    make: (prng) => valuesOf(table, prng),
    encode: (value) => encodeMessage(table, value as Values as never),
    decode: (bytes) => plain(table, decodeMessage(table, bytes)),
    view: (value) => plain(table, value),
    from: (message) => plain(table, message),
    omits: () => false,
  }));
