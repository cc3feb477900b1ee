/** Formats response headers and key-value pairs. */
import type { KeyValue, ResponseHeader } from "#client";
import { DEFAULT_MINOR } from "../compat.ts";
import { type GoJson, omitEmpty } from "./json.ts";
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

export function keyValueJson(kv: KeyValue): Record<string, GoJson> {
  return omitEmpty({
    key: kv.key,
    create_revision: kv.createRevision,
    mod_revision: kv.modRevision,
    version: kv.version,
    value: kv.value,
    lease: kv.lease,
  });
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

const NEWLINE = Buffer.from("\n");

/** Formats the key and the value on a line each; with --hex, as `\x61\x62`. */
export function keyValueLines(kv: KeyValue, isHex: boolean, isValueOnly = false): Buffer {
  const value = [isHex ? hexBytes(kv.value) : kv.value, NEWLINE];
  if (isValueOnly) return Buffer.concat(value);
  return Buffer.concat([isHex ? hexBytes(kv.key) : kv.key, NEWLINE, ...value]);
}

export function hexBytes(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString("hex").replace(/../g, "\\x$&"), "latin1");
}
