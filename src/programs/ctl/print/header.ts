/** Formats response headers and key-value pairs. */
import type { KeyValue, ResponseHeader } from "#client";
import { DEFAULT_MINOR } from "../compat.ts";
import type { Output } from "../output.ts";
import { type GoJson, jsonList, omitEmpty } from "./json.ts";
import { hex16, quote } from "#base";

export interface PrintStyle {
  /** The minor version of etcdctl whose output to emulate: Y in 3.Y. */
  readonly minor: number;
  readonly isHex: boolean;
}

/** The header's fields. In lease responses etcdctl inlines them at the top level. */
export function headerJson(header: ResponseHeader): Record<string, GoJson> {
  return omitEmpty({
    cluster_id: header.clusterId,
    member_id: header.memberId,
    revision: header.revision,
    raft_term: header.raftTerm,
    leader_id: header.leaderId ?? 0n,
  });
}

/** The header with IDs in hexadecimal, for the commands in which etcdctl honors --hex. */
export function hexHeaderJson(header: ResponseHeader): Record<string, GoJson> {
  return {
    cluster_id: header.clusterId.toString(16),
    member_id: header.memberId.toString(16),
    ...omitEmpty({ revision: header.revision, raft_term: header.raftTerm }),
  };
}

/** Whether `-w fields` prints IDs in hexadecimal. It honors --hex only since etcdctl 3.6. */
export function areFieldsHex({ isHex, minor }: PrintStyle): boolean {
  return isHex && minor >= 6;
}

/**
 * Formats a response header for `-w fields`, as lines such as `"ClusterID" : 1`. Since 3.6, etcdctl
 * omits the revision if it is zero.
 */
export function headerFields(
  header: ResponseHeader,
  isHex: boolean,
  minor = DEFAULT_MINOR,
): string {
  const areHex = areFieldsHex({ isHex, minor });
  const id = (value: bigint): string => (areHex ? value.toString(16) : String(value));
  return (
    `"ClusterID" : ${id(header.clusterId)}\n"MemberID" : ${id(header.memberId)}\n` +
    (header.revision > 0 || minor < 6 ? `"Revision" : ${header.revision}\n` : "") +
    `"RaftTerm" : ${header.raftTerm}\n`
  );
}

/** Encodes a pair without its empty fields. There may be millions, so it avoids `omitEmpty`. */
export function keyValueJson(kv: KeyValue): string {
  const { key, createRevision, modRevision, version, value, lease } = kv;
  let json = "";
  const add = (field: string): void => void (json = json === "" ? field : `${json},${field}`);
  if (key.length > 0) add(`"key":"${key.toString("base64")}"`);
  if (createRevision !== 0) add(`"create_revision":${createRevision}`);
  if (modRevision !== 0) add(`"mod_revision":${modRevision}`);
  if (version !== 0) add(`"version":${version}`);
  if (value.length > 0) add(`"value":"${value.toString("base64")}"`);
  if (lease !== 0n) add(`"lease":${lease}`);
  return `{${json}}`;
}

/** Undefined for an empty list. */
export function keyValuesJson(kvs: readonly KeyValue[]): GoJson {
  return kvs.length === 0 ? undefined : jsonList(kvs, keyValueJson);
}

/** Formats a key-value pair for `-w fields`. `prefix`, "Prev" or "", starts each field name. */
export function keyValueFields(prefix: string, kv: KeyValue, style: PrintStyle): string {
  const isHex = areFieldsHex(style);
  return (
    `"${prefix}Key" : ${quote(kv.key)}\n` +
    `"${prefix}CreateRevision" : ${kv.createRevision}\n` +
    `"${prefix}ModRevision" : ${kv.modRevision}\n` +
    `"${prefix}Version" : ${kv.version}\n` +
    `"${prefix}Value" : ${quote(kv.value)}\n` +
    `"${prefix}Lease" : ${isHex ? hex16(kv.lease) : kv.lease}\n`
  );
}

/** Writes the key and the value on a line each. */
export function writeKeyValue(
  out: Output,
  kv: KeyValue,
  isHex: boolean,
  isValueOnly = false,
): void {
  if (!isValueOnly) out.line(kv.key, isHex);
  out.line(kv.value, isHex);
}
