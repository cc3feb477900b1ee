/**
 * Generates gateway/schema-table.ts from the descriptors of proto/, so that the JSON gateway
 * needs no protobuf runtime. `npm run proto` runs it.
 */
import { writeFileSync } from "node:fs";
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import type { FieldRow, SchemaTable } from "../../src/api/gateway/schema-types.ts";
import { PROTO_FILES } from "./proto-files.ts";

/** As in etcd, the gateway serves all but gRPC's own health service. */
export const SERVICES = PROTO_FILES.flatMap(({ services }) => services).filter(
  ({ typeName }) => typeName !== "grpc.health.v1.Health",
);

export function schemaTable(): SchemaTable {
  const methods: Record<string, [string, string]> = {};
  const messages: Record<string, FieldRow[]> = {};
  const enums: Record<string, Record<string, number>> = {};
  const typeOf = (field: DescField): string => {
    if (field.fieldKind === "map") throw new Error(`${field.name}: maps are not supported`);
    if (field.message !== undefined) return add(field.message);
    if (field.enum === undefined) return SCALAR_NAMES.get(field.scalar) ?? unsupported(field);
    const { typeName, values } = field.enum;
    enums[typeName] = Object.fromEntries(values.map(({ name, number }) => [name, number]));
    return typeName;
  };
  const rowOf = (field: DescField): FieldRow => {
    const row = [field.number, field.name, typeOf(field)] as const;
    if (field.fieldKind === "list") return [...row, "repeated"];
    return field.oneof === undefined ? row : [...row, "oneof"];
  };
  const add = (message: DescMessage): string => {
    if (message.oneofs.length > 1) throw new Error(`${message.name}: only one oneof is supported`);
    if (messages[message.typeName] === undefined) {
      // Register the message before visiting its fields, since TxnRequest is recursive.
      messages[message.typeName] = [];
      messages[message.typeName] = message.fields.map(rowOf);
    }
    return message.typeName;
  };
  for (const service of SERVICES) {
    for (const { name, input, output } of service.methods) {
      methods[`/${service.typeName}/${name}`] = [add(input), add(output)];
    }
  }
  return { methods, messages, enums };
}

const SCALAR_NAMES = new Map<number, string>([
  [ScalarType.BOOL, "bool"],
  [ScalarType.UINT32, "uint32"],
  [ScalarType.INT64, "int64"],
  [ScalarType.UINT64, "uint64"],
  [ScalarType.STRING, "string"],
  [ScalarType.BYTES, "bytes"],
]);

function unsupported(field: DescField): never {
  throw new Error(`${field.name}: the gateway does not support this scalar type`);
}

if (import.meta.main) {
  const text = `// Generated from proto/ by tools/generate/gateway-schema.ts (\`npm run proto\`). Do not edit.
import type { SchemaTable } from "./schema-types.ts";

export const SCHEMA_TABLE: SchemaTable = ${JSON.stringify(schemaTable())};
`;
  writeFileSync(new URL("../../src/api/gateway/schema-table.ts", import.meta.url), text);
}
