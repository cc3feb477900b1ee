/** Describes what an applied log entry changed. */
import { alarmFields } from "#alarm";
import { operationsOn } from "#apply";
import { authFields } from "#auth";
import type { Key } from "#base";
import { EtcdError } from "#errors";
import { type Fields, idText, keyField, rangeFields } from "#feature";
import type { AppliedEntry } from "#member";
import { quotaFields } from "#quotas";
import { V2Failure } from "#v2store";
import { AlarmAction, type PutRequest, type RequestOp, type V2Request } from "#wire";

/** Limits on the keys that are listed for a range delete or a lease. The rest are only counted. */
const DELETED_KEYS_MAX = 1_000;
const DELETED_BYTES_MAX = 128 * 1024;

const V2_OPERATIONS = { PUT: "V2Put", POST: "V2Post", DELETE: "V2Delete" } as const;

/** Undefined for the cluster's own bookkeeping, and for entries that only read. */
export function entryFields(entry: AppliedEntry): (Fields & { operation: string }) | undefined {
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
    case "leaseGrant": {
      const { id, ttlSeconds } = operation.leaseGrant;
      return { operation: "LeaseGrant", lease: idText(id), ttl: ttlSeconds };
    }
    case "leaseRevoke": {
      const lease = idText(operation.leaseRevoke.id);
      return { operation: "LeaseRevoke", lease, ...writeFields([], entry) };
    }
    case "alarm":
      if (operation.alarm.action === AlarmAction.GET) return undefined;
      return { operation: "Alarm", ...alarmFields(operation.alarm) };
    case "auth": {
      const { type } = operation.auth;
      const name = type.replace(/^./, (first) => first.toUpperCase());
      const isSetting = type === "enable" || type === "disable";
      const fields = authFields(operation.auth);
      return fields && { operation: isSetting ? `Auth${name}` : name, ...fields };
    }
    case "quota": {
      if (operation.action === "count") return undefined;
      const name = operation.action === "set" ? "QuotaSet" : "QuotaDelete";
      return { operation: name, ...quotaFields(operation.quota) };
    }
    case "v2":
      return v2Fields(operation.request, entry);
    default:
      return undefined;
  }
}

function writeFields(operations: readonly RequestOp[], { changes }: AppliedEntry): Fields {
  const deleted = changes?.changes.filter(({ type }) => type === "delete") ?? [];
  const count = changes?.unlisted?.deletes ?? deleted.length;
  const listed = withinLimits(deleted);
  const listedKeys = new Set(listed.map(({ key }) => key));
  const keys: Fields[] = [];
  const ranges: Fields[] = [];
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

function putFields({ key, lease }: PutRequest): Fields {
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

function v2Fields({ method, key, recursive }: V2Request, { outcome }: AppliedEntry) {
  if (method === "SYNC") return undefined;
  const result =
    outcome instanceof EtcdError || outcome.kind !== "v2" ? undefined : outcome.outcome;
  const event = result instanceof V2Failure ? undefined : result;
  // The server chooses the key of a POST.
  const changed = {
    op: method === "DELETE" ? "delete" : "put",
    ...keyField("key", event?.key ?? key),
  };
  return {
    operation: V2_OPERATIONS[method],
    keys: [changed],
    recursive: recursive || undefined,
    v2Index: event?.index,
  };
}

/** Why the entry had no effect. The cause of a v2 failure is left out, since it quotes values. */
export function failureOf({ outcome }: AppliedEntry): string | undefined {
  if (outcome instanceof EtcdError) return outcome.message;
  const failure = outcome.kind === "v2" ? outcome.outcome : undefined;
  return failure instanceof V2Failure ? `v2 error ${failure.code}` : undefined;
}
