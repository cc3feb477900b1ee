/** Describes what an applied log entry changed. */
import { FEATURE_OF_KIND, operationsOn } from "#apply";
import type { Key } from "#base";
import { EtcdError } from "#errors";
import { type AuditLineFields, idText, keyField, type Line, rangeFields } from "#feature";
import type { AppliedEntry } from "#member";
import { V2Failure } from "#v2store";
import type { PutRequest, RequestOp } from "#wire";

/**
 * Limits on how many deleted keys one audit line lists, for example after a range delete or a lease
 * revocation. Further keys are only counted.
 */
const DELETED_KEYS_MAX = 1_000;
const DELETED_BYTES_MAX = 128 * 1024;

/** Returns the audit fields of an entry, or undefined if it is internal or only reads. */
export function entryFields(entry: AppliedEntry): Line | undefined {
  const { operation } = entry.request;
  switch (operation.kind) {
    case "put":
      return { operation: "Put", keys: [putFields(operation.put)] };
    case "deleteRange":
      return { operation: "DeleteRange", ...writeFields([operation], entry) };
    case "txn": {
      if (entry.outcome instanceof EtcdError) return { operation: "Txn" };
      const ran = operationsOn(operation.txn, entry.txnPath);
      const branch = entry.txnPath[0] === true ? "success" : "failure";
      return { operation: "Txn", branch, ...writeFields(ran, entry) };
    }
    case "compaction":
      return { operation: "Compact", compactRevision: operation.compaction.revision };
    default: {
      const result = entry.outcome instanceof EtcdError ? undefined : entry.outcome;
      const feature = FEATURE_OF_KIND.get(operation.kind);
      return feature?.entries.audit(operation, result, writeFields([], entry));
    }
  }
}

function writeFields(operations: readonly RequestOp[], { changes }: AppliedEntry): AuditLineFields {
  const deleted = changes?.changes.filter(({ type }) => type === "delete") ?? [];
  const count = changes?.unlisted?.deletes ?? deleted.length;
  const listed = withinLimits(deleted);
  const listedKeys = new Set(listed.map(({ key }) => key));
  const keys: AuditLineFields[] = [];
  const ranges: AuditLineFields[] = [];
  for (const operation of operations) {
    if (operation.kind === "put") {
      keys.push(putFields(operation.put));
    } else if (operation.kind === "deleteRange") {
      const { key, rangeEnd } = operation.deleteRange;
      if (rangeEnd !== "" || !listedKeys.has(key)) ranges.push(rangeFields(key, rangeEnd));
    }
  }
  for (const { key } of listed) keys.push({ op: "delete", ...keyField("key", key) });
  return {
    keys,
    deleteRanges: ranges.length === 0 ? undefined : ranges,
    deleted: count || undefined,
    keysOmitted: count - listed.length || undefined,
  };
}

function putFields({ key, lease }: PutRequest): AuditLineFields {
  return { op: "put", ...keyField("key", key), lease: idText(lease) };
}

function withinLimits<T extends { readonly key: Key }>(deleted: readonly T[]): readonly T[] {
  let bytes = 0;
  const end = deleted.findIndex(({ key }, at) => {
    bytes += key.length;
    return at === DELETED_KEYS_MAX || bytes > DELETED_BYTES_MAX;
  });
  return end < 0 ? deleted : deleted.slice(0, end);
}

/**
 * The error message of an entry that failed, or undefined. The `cause` field of a v2 failure is
 * omitted, because it quotes stored values.
 */
export function failureOf({ outcome }: AppliedEntry): string | undefined {
  if (outcome instanceof EtcdError) return outcome.message;
  const failure = outcome.kind === "v2" ? outcome.outcome : undefined;
  return failure instanceof V2Failure ? `v2 error ${failure.code}` : undefined;
}
