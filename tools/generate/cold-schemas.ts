/**
 * Generates wire/cold-schemas.ts from the descriptors of proto/: the schemas of the messages that
 * `encodeMessage` and `decodeMessage` handle. `npm run proto` runs it.
 */
import { writeFileSync } from "node:fs";
import { createRegistry, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { PROTO_FILES } from "./proto-files.ts";

export const COLD_SCHEMAS_FILE = new URL(
  "../../src/protocol/wire/cold-schemas.ts",
  import.meta.url,
);

/** These services have hand-written codecs. All messages of the other services get a schema. */
const HOT_SERVICES = ["etcdserverpb.KV", "etcdserverpb.Lease", "etcdserverpb.Watch"];

/** Messages that get a schema although they belong to a hot service, or to no service. */
const OTHER_MESSAGES = [
  "etcdserverpb.LeaseKeepAliveResponse",
  "etcdserverpb.LeaseLeasesRequest",
  "etcdserverpb.LeaseLeasesResponse",
  "leasepb.LeaseInternalRequest",
  "leasepb.LeaseInternalResponse",
];
const ENUMS = ["grpc.health.v1.HealthCheckResponse.ServingStatus"];

const REGISTRY = createRegistry(...PROTO_FILES);

function missing(typeName: string): never {
  throw new Error(`proto/ does not define ${typeName}`);
}

/** Each message comes after the messages that it contains. */
function coldMessages(): DescMessage[] {
  const withNested = (message: DescMessage): DescMessage[] => [
    ...message.fields.flatMap((field) => field.message ?? []).flatMap(withNested),
    message,
  ];
  const ofServices = PROTO_FILES.flatMap(({ services }) => services)
    .filter(({ typeName }) => !HOT_SERVICES.includes(typeName))
    .flatMap(({ methods }) => methods.flatMap(({ input, output }) => [input, output]));
  const others = OTHER_MESSAGES.map((name) => REGISTRY.getMessage(name) ?? missing(name));
  return [...new Set([...ofServices, ...others].flatMap(withNested))];
}

/** If the codec does not support a kind, the generated file does not compile. */
function kindSource(field: DescField): string {
  if (field.message !== undefined) return `${field.message.name}Schema`;
  return field.enum === undefined ? `"${ScalarType[field.scalar].toLowerCase()}"` : '"enum"';
}

function fieldSource(field: DescField): string {
  if (field.oneof !== undefined) throw new Error(`${field.name}: a oneof is not supported`);
  const many = ["list", "map"].includes(field.fieldKind) ? `, "${field.fieldKind}"` : "";
  return `\n${field.localName}: [${field.number}, ${kindSource(field)}${many}],`;
}

function messageSource({ name, typeName, fields }: DescMessage): string {
  const rows = fields.toSorted((a, b) => a.number - b.number).map(fieldSource);
  return `export const ${name}Schema = message("${typeName}", {${rows.join("")}});`;
}

function enumSource(typeName: string): string {
  const { name, values } = REGISTRY.getEnum(typeName) ?? missing(typeName);
  const rows = values.map((value) => `\n${value.name}: ${value.number},`);
  return `export const ${name} = {${rows.join("")}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];`;
}

/** The text of the file, before formatting. */
export function coldSchemasSource(): string {
  return `// Generated from proto/ by tools/generate/cold-schemas.ts (\`npm run proto\`). Do not edit.
import { message } from "./schema.ts";

${[...ENUMS.map(enumSource), ...coldMessages().map(messageSource)].join("\n\n")}
`;
}

if (import.meta.main) writeFileSync(COLD_SCHEMAS_FILE, coldSchemasSource());
