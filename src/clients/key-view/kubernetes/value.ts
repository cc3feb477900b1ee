/** Recognizes and shows the values that kube-apiserver stores: protobuf objects, or ciphertext. */
import { hexDump } from "../bytes.ts";
import type { Paint } from "../paint.ts";
import { readFields } from "../protobuf.ts";
import { bytesOf, decodeMessage, type TreeMap } from "./decode.ts";
import { kindSchema, type MessageSchema } from "./schema.ts";
import { yamlText } from "./yaml.ts";

const MAGIC = "k8s\0";
const ENCRYPTED = /^k8s:enc:(\w+):(v\d+):([ -9;-~]*):/;
const ENCRYPTED_PREFIX_BYTES_MAX = 512;
/** The fallback schema for unknown kinds. Every kind has its metadata in field 1. */
const ANY_KIND: MessageSchema = new Map([[1, { name: "metadata", type: "ObjectMeta", form: "" }]]);

interface Envelope {
  readonly apiVersion: string;
  readonly kind: string;
  readonly raw: Buffer;
}

/** The object's kind, such as "Secret". Undefined if `value` is not Kubernetes protobuf. */
export function kubernetesKind(value: Buffer): string | undefined {
  return envelopeOf(value)?.kind;
}

/**
 * Formats a Kubernetes protobuf object as YAML, without a final newline. An encrypted or damaged
 * object gets a note that says so. Returns undefined for any other value.
 */
export function prettyKubernetes(value: Buffer, paint: Paint): string | undefined {
  const encrypted = ENCRYPTED.exec(value.toString("latin1", 0, ENCRYPTED_PREFIX_BYTES_MAX));
  if (encrypted !== null) {
    const [, provider, version, name] = encrypted;
    return paint(
      "note",
      `Kubernetes object, encrypted at rest (${provider} ${version}, "${name}")`,
    );
  }
  if (!hasMagic(value)) return undefined;
  const envelope = envelopeOf(value);
  const tree = envelope && decodeObject(envelope);
  if (tree !== undefined) return yamlText(tree, paint);
  return `${paint("note", "Kubernetes object that is not valid protobuf")}\n${hexDump(value)}`;
}

function decodeObject({ apiVersion, kind, raw }: Envelope): TreeMap | undefined {
  const tree = decodeMessage(raw, kindSchema(apiVersion, kind) ?? ANY_KIND);
  return tree?.set("apiVersion", apiVersion).set("kind", kind);
}

function hasMagic(value: Buffer): boolean {
  return value.toString("latin1", 0, MAGIC.length) === MAGIC;
}

function envelopeOf(value: Buffer): Envelope | undefined {
  const fields = hasMagic(value) ? readFields(value.subarray(MAGIC.length)) : undefined;
  if (fields === undefined) return undefined;
  const type = readFields(bytesOf(fields, 1)) ?? [];
  return {
    apiVersion: bytesOf(type, 1).toString(),
    kind: bytesOf(type, 2).toString(),
    raw: bytesOf(fields, 2),
  };
}
