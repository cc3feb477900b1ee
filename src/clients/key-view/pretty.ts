/** Formats key-value pairs for a person to read, as `ctl get -w pretty` prints them. */
import type { KeyValue, RangeResponse } from "#client";
import { quote } from "#base";
import { hexDump, readableText } from "./bytes.ts";
import { prettyJson } from "./json.ts";
import { prettyKubernetes } from "./kubernetes/value.ts";
import { colours, type Paint, plain } from "./paint.ts";
import { prettyProtobuf } from "./protobuf.ts";

export function prettyRange(
  { kvs }: RangeResponse,
  areColoursShown: boolean,
  isKeysOnly = false,
): string {
  const paint = areColoursShown ? colours : plain;
  return kvs.map((kv) => prettyPair(kv, paint, isKeysOnly)).join("\n");
}

function prettyPair(kv: KeyValue, paint: Paint, isKeysOnly: boolean): string {
  const key = readableText(kv.key);
  const name = key === undefined || key.includes("\n") ? quote(kv.key) : key;
  const lease = kv.lease === 0n ? "" : `, lease ${kv.lease.toString(16)}`;
  const note =
    `created at ${kv.createRevision}, modified at ${kv.modRevision}, ` +
    `version ${kv.version}${lease}${isKeysOnly ? "" : `, ${kv.value.length} bytes`}`;
  const value = prettyValue(kv.value, paint).replace(/^(?=.)/gm, "  ");
  return `${paint("key", name)}  ${paint("note", note)}\n${value}${value === "" ? "" : "\n"}`;
}

/** Formats a Kubernetes object, JSON, text, protobuf or raw bytes, with no final newline. */
export function prettyValue(value: Buffer, paint: Paint): string {
  const object = prettyKubernetes(value, paint);
  if (object !== undefined) return object;
  const text = readableText(value);
  if (text !== undefined) return prettyJson(text, paint) ?? text.replace(/\n$/, "");
  return prettyProtobuf(value, paint) ?? hexDump(value);
}
