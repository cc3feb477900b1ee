/**
 * Types and helpers with which a gRPC method declares which of its calls are audited, and with
 * which fields.
 *
 * Anyone can send a request, so the logged description of a request is limited in size. The gRPC
 * services load this file even while the audit log is off.
 */
import type { Key } from "#base";
import { type AuditLineFields, idText, rangeFields } from "#feature";
import type { RequestOp } from "#wire";

export { alarmFields } from "#alarm";
export { authFields } from "#auth";
export { clip, type AuditLineFields, idText } from "#feature";
export { peerUrlsField } from "./fields.ts";

const KEYS_MAX = 4;
export const KEY_BYTES_MAX = 256;

export interface MethodAudit {
  /**
   * Which calls are recorded when they end:
   * - "always": every call.
   * - "denied": only denied calls. For reads, and for changes that are recorded when applied.
   * - "login": every call, attributed to the `user` in its `fields`.
   * - "composite": denied calls, unless an inner call was denied and has recorded the denial.
   */
  readonly when: "always" | "denied" | "login" | "composite";
  /** Describes a request from its bytes. May throw MalformedError. */
  readonly fields?: ((request: Buffer) => AuditLineFields | undefined) | undefined;
  /** The line's `operation`, if that is not the method's name. */
  readonly operation?: string;
}

export function always(fields?: MethodAudit["fields"]): MethodAudit {
  return { when: "always", fields };
}

export function denials(fields?: MethodAudit["fields"]): MethodAudit {
  return { when: "denied", fields };
}

export function deniedKey(op: string, key: Key, rangeEnd = ""): AuditLineFields {
  return { op, ...rangeFields(key, rangeEnd, KEY_BYTES_MAX) };
}

export function targetField(id: bigint): AuditLineFields {
  return { targetMember: idText(id) };
}

export function keysOf(operation: RequestOp): AuditLineFields {
  const named = [...namedKeys([operation])];
  const keys = named.slice(0, KEYS_MAX).map((args) => deniedKey(...args));
  return { keys, keysOmitted: named.length - keys.length || undefined };
}

function* namedKeys(operations: readonly RequestOp[]): Generator<Parameters<typeof deniedKey>> {
  for (const it of operations) {
    if (it.kind === "put") yield ["put", it.put.key];
    else if (it.kind === "range") yield ["get", it.range.key, it.range.rangeEnd];
    else if (it.kind === "deleteRange")
      yield ["delete", it.deleteRange.key, it.deleteRange.rangeEnd];
    else if (it.kind === "txn") {
      yield* namedKeys([...it.txn.success, ...it.txn.failure]);
      for (const { key, rangeEnd } of it.txn.compare) yield ["compare", key, rangeEnd];
    }
  }
}
