/**
 * Generates two files of wire/ from the descriptors of proto/. cold-schemas.ts has the messages
 * that `encodeMessage` and `decodeMessage` handle. For the JSON gateway, method-schemas.ts adds the
 * other messages, and the methods. `npm run proto` runs it.
 */
import { writeFileSync } from "node:fs";
import {
  createRegistry,
  type DescField,
  type DescMessage,
  type DescService,
  ScalarType,
} from "@bufbuild/protobuf";
import { snakeCase } from "../../src/protocol/wire/schema.ts";
import { PROTO_FILES } from "./proto-files.ts";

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

const SERVICES = PROTO_FILES.flatMap(({ services }) => services);

/** As in etcd, the gateway serves all but gRPC's own health service. */
export const GATEWAY_SERVICES = SERVICES.filter(
  ({ typeName }) => typeName !== "grpc.health.v1.Health",
);

const REGISTRY = createRegistry(...PROTO_FILES);

function missing(typeName: string): never {
  throw new Error(`proto/ does not define ${typeName}`);
}

function messagesOf(services: readonly DescService[]): DescMessage[] {
  return services.flatMap(({ methods }) => methods.flatMap(({ input, output }) => [input, output]));
}

/** `roots` and all that they contain. Each follows those that it contains, except in a cycle. */
function withNested(roots: readonly DescMessage[], seen = new Set<DescMessage>()): DescMessage[] {
  return roots.flatMap((message) => {
    if (seen.has(message)) return [];
    seen.add(message);
    return [
      ...withNested(
        message.fields.flatMap((field) => field.message ?? []),
        seen,
      ),
      message,
    ];
  });
}

const COLD = withNested([
  ...messagesOf(SERVICES.filter(({ typeName }) => !HOT_SERVICES.includes(typeName))),
  ...OTHER_MESSAGES.map((name) => REGISTRY.getMessage(name) ?? missing(name)),
]);
const HOT = withNested(messagesOf(GATEWAY_SERVICES), new Set(COLD));

/** How method-schemas.ts names a message's schema. */
function reference(message: DescMessage): string {
  return `${COLD.includes(message) ? "cold." : ""}${message.name}Schema`;
}

/** If the codec does not support a kind or a label, the generated file does not compile. */
function kindSource({ message, parent, ...field }: DescField): string {
  if (message === undefined) {
    return field.scalar === undefined ? '"enum"' : `"${ScalarType[field.scalar].toLowerCase()}"`;
  }
  if (COLD.includes(parent)) return `${message.name}Schema`;
  return `${HOT.indexOf(message) < HOT.indexOf(parent) ? "" : "() => "}${reference(message)}`;
}

function fieldSource(field: DescField): string {
  const label = field.oneof === undefined ? field.fieldKind : "oneof";
  const labelSource = ["list", "map", "oneof"].includes(label) ? `, "${label}"` : "";
  return `\n${field.localName}: [${field.number}, ${kindSource(field)}${labelSource}],`;
}

function spellingSource(fields: readonly DescField[]): string {
  const names = fields
    .filter(({ localName, name }) => snakeCase(localName) !== name)
    .map(({ localName, name }) => `${localName}: "${name}"`);
  const enums = fields.flatMap((field) => {
    const values = field.enum?.values.map(({ name, number }) => `${name}: ${number}`);
    return values === undefined ? [] : `${field.localName}: { ${values.join()} }`;
  });
  return Object.entries({ names, enums })
    .flatMap(([key, rows]) => (rows.length === 0 ? [] : `${key}: { ${rows.join()} }`))
    .join();
}

function messageSource(message: DescMessage): string {
  const { name, typeName, fields, oneofs } = message;
  if (oneofs.length > 1) throw new Error(`${name}: only one oneof is supported`);
  const rows = fields
    .toSorted((a, b) => a.number - b.number)
    .map(fieldSource)
    .join("");
  const spelling = spellingSource(fields);
  return COLD.includes(message)
    ? `export const ${name}Schema = message("${typeName}", {${rows}}, ${spelling && `{ ${spelling} }`});`
    : `const ${name}Schema: Description = {\ntypeName: "${typeName}", fields: {${rows}}, ${spelling}};`;
}

function methodsSource(): string {
  const rows = GATEWAY_SERVICES.flatMap(({ typeName, methods }) =>
    methods.map(
      ({ name, input, output }) =>
        `"/${typeName}/${name}": [${reference(input)}, ${reference(output)}],`,
    ),
  );
  return `/** The request and the response of each method that the gateway serves, by gRPC path. */
export const METHOD_SCHEMAS: Readonly<Record<string, readonly [Description, Description]>> = {
${rows.join("\n")}};`;
}

function enumSource(typeName: string): string {
  const { name, values } = REGISTRY.getEnum(typeName) ?? missing(typeName);
  const rows = values.map((value) => `\n${value.name}: ${value.number},`);
  return `export const ${name} = {${rows.join("")}} as const;
export type ${name} = (typeof ${name})[keyof typeof ${name}];`;
}

const HEAD =
  "// Generated from proto/ by tools/generate/cold-schemas.ts (`npm run proto`). Do not edit.";

/** The text of each file, before formatting. */
export function schemaFiles(): Map<URL, string> {
  const file = (name: string, parts: readonly string[]): [URL, string] => [
    new URL(`../../src/protocol/wire/${name}`, import.meta.url),
    `${HEAD}\n${parts.join("\n\n")}\n`,
  ];
  return new Map([
    file("cold-schemas.ts", [
      'import { message } from "./schema.ts";',
      ...ENUMS.map(enumSource),
      ...COLD.map(messageSource),
    ]),
    file("method-schemas.ts", [
      'import * as cold from "./cold-schemas.ts";\nimport type { Description } from "./schema.ts";',
      ...HOT.map(messageSource),
      methodsSource(),
    ]),
  ]);
}

if (import.meta.main) for (const [file, text] of schemaFiles()) writeFileSync(file, text);
