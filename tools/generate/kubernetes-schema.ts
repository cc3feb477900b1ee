/**
 * `node tools/generate/kubernetes-schema.ts v0.37.4` generates key-view/kubernetes/schema-table.ts
 * from that version of the Go modules k8s.io/api and k8s.io/apimachinery, which it has `go`
 * download. Numbers and types come from their generated.proto files, and JSON names from their
 * struct tags.
 */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const OUTPUT = join(import.meta.dirname, "../../src/clients/key-view/kubernetes/schema-table.ts");
const COLUMNS = 100;
const META = "k8s.io.apimachinery.pkg.apis.meta.v1";
/** Groups whose objects kube-apiserver never stores, and versions that it cannot read any more. */
const NOT_STORED =
  /^(admission|authentication|authorization|imagepolicy|apidiscovery|extensions)\b|^apps\/v1beta/;

/** The types that kubernetes/decode.ts knows by a lower-case name. */
const BUILT_IN: Readonly<Record<string, string>> = {
  string: "str",
  bytes: "bytes",
  bool: "bool",
  int32: "int",
  int64: "int",
  [`${META}.Time`]: "time",
  [`${META}.MicroTime`]: "microtime",
  [`${META}.FieldsV1`]: "json",
  "k8s.io.apimachinery.pkg.runtime.RawExtension": "json",
  "k8s.io.apimachinery.pkg.api.resource.Quantity": "quantity",
  "k8s.io.apimachinery.pkg.util.intstr.IntOrString": "intstr",
};

/** The only field of a message whose Go type is a slice. */
const ITEMS = { name: "=", isZeroOmitted: false };

interface Field {
  readonly number: string;
  readonly name: string;
  /** What follows the type in the table. */
  readonly suffix: string;
  readonly type: string;
}

/** By full protobuf name. */
const messages = new Map<string, Field[]>();
/** The full protobuf name of each "apps/v1/Deployment". */
const kinds = new Map<string, string>();

function moduleDirectory(name: string, version: string): string {
  const json = execFileSync("go", ["mod", "download", "-json", `${name}@${version}`]);
  return (JSON.parse(json.toString()) as { Dir: string }).Dir;
}

function readPackage(directory: string): void {
  const read = (name: string): string => readFileSync(join(directory, name), "utf8");
  const bare = (text: string): string => text.replace(/^\s*\/\/.*\n/gm, "");
  const proto = bare(read("generated.proto"));
  const go = bare(globSync("*.go", { cwd: directory }).map(read).join("\n"));
  const scope = /^package (.*);/m.exec(proto)?.[1] ?? "";
  const group = /^const GroupName = "(.*)"/m.exec(go)?.[1];
  const apiVersion = [group, scope.split(".").at(-1)].filter(Boolean).join("/");
  for (const [, name = "", body = ""] of proto.matchAll(/^message (\w+) {\n([^]*?)^}/gm)) {
    if (`${scope}.${name}` in BUILT_IN) continue;
    const struct = new RegExp(`^type ${name} struct {\\n([^]*?)^}`, "m").exec(go)?.[1];
    const isSlice = go.includes(`\ntype ${name} []`);
    const fields = [...body.matchAll(/^ {2}(?:optional |(repeated) )?(.+) (\w+) = (\d+);/gm)].map(
      ([, repeated, declared = "", protoName = "", number = ""]): Field => {
        const mapped = /^map<string, (.*)>$/.exec(declared)?.[1];
        const type = mapped ?? declared;
        const json = isSlice ? ITEMS : jsonOf(struct ?? "", protoName, number);
        const single = json.isZeroOmitted ? "?" : "";
        return {
          number,
          name: json.name,
          suffix: repeated ? "[]" : mapped ? "{}" : single,
          type: type.startsWith(".")
            ? type.slice(1)
            : /^[A-Z]/.test(type)
              ? `${scope}.${type}`
              : type,
        };
      },
    );
    messages.set(`${scope}.${name}`, fields);
    const isKind = /TypeMeta/.test(struct ?? "") && fields[0]?.type === `${META}.ObjectMeta`;
    if (isKind && !NOT_STORED.test(apiVersion))
      kinds.set(`${apiVersion}/${name}`, `${scope}.${name}`);
  }
}

/** The name is "" for an inlined struct. */
function jsonOf(struct: string, protoName: string, number: string): typeof ITEMS {
  const lines = struct.split("\n");
  const line =
    lines.find((it) => new RegExp(`^\\t(\\w+\\.)?${protoName}\\s`, "i").test(it)) ??
    lines.find((it) => new RegExp(`protobuf:"\\w+,${number},`).test(it)) ??
    "";
  const [name = protoName, ...options] = /json:"(.*?)"/.exec(line)?.[1]?.split(",") ?? [];
  const isPointer = /^\t\w+\s+\*/.test(line);
  const isStruct = /^\t\w+\s+(metav1\.)?(Micro)?Time\s/.test(line);
  const isOmitted = options.includes("omitzero") || (options.includes("omitempty") && !isStruct);
  return { name, isZeroOmitted: isOmitted && !isPointer };
}

/** The table's rows by name. Messages with the same fields share a row. */
const rows = new Map<string, string>();
const rowNames = new Map<string, string>();
const visited = new Set<string>();

/** Names a new row after its type, with a number if another API version has taken that name. */
function reserveRow(type: string): string {
  const short = type.slice(type.lastIndexOf(".") + 1);
  let name = short;
  for (let n = 2; rows.has(name); n += 1) name = `${short}${n}`;
  rows.set(name, "reserved");
  rowNames.set(type, name);
  return name;
}

function rowOf(type: string): string {
  const known = BUILT_IN[type] ?? rowNames.get(type);
  if (known !== undefined) return known;
  const fields = messages.get(type);
  if (fields === undefined) throw new Error(`${type} is not supported: add it to BUILT_IN`);
  // A recursive message needs its name before its fields are known.
  if (visited.has(type)) return reserveRow(type);
  visited.add(type);
  const text = fields
    .map((field) => {
      const row = rowOf(field.type);
      const isAlwaysShown = field.suffix === "?" && /^[A-Z]|quantity|intstr/.test(row);
      return `${field.number}:${field.name}:${row}${isAlwaysShown ? "" : field.suffix}`;
    })
    .join(" ");
  const name =
    rowNames.get(type) ?? [...rows].find(([, other]) => other === text)?.[0] ?? reserveRow(type);
  rows.set(name, text);
  rowNames.set(type, name);
  return name;
}

function wrap(text: string): string {
  return text.replace(new RegExp(`(.{1,${COLUMNS}})(?: +|$)`, "g"), "$1\n");
}

const version = process.argv[2];
if (version === undefined) throw new Error("usage: kubernetes-schema.ts VERSION, such as v0.37.4");
for (const name of ["k8s.io/apimachinery", "k8s.io/api"]) {
  const root = moduleDirectory(name, version);
  for (const path of globSync("**/generated.proto", { cwd: root }).sort()) {
    if (!path.includes("testapigroup")) readPackage(join(root, dirname(path)));
  }
}
const kindRows = [...kinds]
  .filter(([, type]) => type.startsWith("k8s.io.api."))
  .map(([kind, type]) => `${kind}:${rowOf(type)}`);
writeFileSync(
  OUTPUT,
  `/**
 * Generated by tools/generate/kubernetes-schema.ts. Do not edit. schema.ts describes the format.
 *
 * The field numbers, names and types are those of k8s.io/api and k8s.io/apimachinery ${version},
 * copyright The Kubernetes Authors, under the Apache License 2.0.
 */
export const KINDS: string = \`
${wrap(kindRows.join(" "))}\`;

export const MESSAGES: string = \`
${wrap([...rows].map(([name, text]) => `${name} ${text}`.trim()).join(" "))}\`;
`,
);
