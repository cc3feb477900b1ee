/**
 * Applies and audits the log entries of the v2 API, and defines what happens to v2 keys in a
 * restore, export or downgrade.
 */
import { errors } from "#errors";
import { keyField, type StoredFeature } from "#feature";
import type { OperationOf, V2Request } from "#wire";
import { V2Permissions } from "./permissions.ts";
import { isV2Row, readIndex } from "./rows.ts";
import type { V2Outcome, V2Store } from "./store.ts";
import { V2Failure } from "./types.ts";

/** `outcome` is undefined for a SYNC entry, which has no response. */
export type V2Result = { readonly kind: "v2"; readonly outcome: V2Outcome | undefined };

/** Bytes that a node takes in addition to its key and value. */
const NODE_OVERHEAD_BYTES = 256;
const AUDITED_AS = { PUT: "V2Put", POST: "V2Post", DELETE: "V2Delete" } as const;

export const V2_FEATURE: StoredFeature<V2Store, OperationOf<"v2">, V2Result> = {
  entries: {
    kinds: ["v2"],
    *apply(v2, { request }, { caller, authorizer, isAuthEnabled, alarms, budget }) {
      if (alarms.isCorrupt) return errors.Corrupt;
      if (alarms.isCapped && costOf(request) > 0) return errors.NoSpace;
      const denial = isAuthEnabled
        ? new V2Permissions(v2, authorizer).checkWrite(caller, request)
        : undefined;
      return denial ?? { kind: "v2", outcome: yield* v2.apply(request, budget) };
    },
    cost: ({ request }) => costOf(request),
    audit({ request: { method, key, recursive } }, result) {
      if (method === "SYNC") return undefined;
      const event = result?.outcome instanceof V2Failure ? undefined : result?.outcome;
      // Take the key from the result, because the server generates the key of a POST.
      const changed = keyField("key", event?.key ?? key);
      return {
        operation: AUDITED_AS[method],
        keys: [{ op: method === "DELETE" ? "delete" : "put", ...changed }],
        recursive: recursive || undefined,
        v2Index: event?.index,
      };
    },
    isKnownTo: (etcd) => etcd.hasV2Api,
  },
  holdsData: (v2) => v2.isActive,
  isRestored: (table, key) => table === "cluster" && isV2Row(key),
  afterRestore: "nothing",
  beforeExport(backend, etcd) {
    if (etcd.hasV2Api || readIndex(backend) === undefined) return undefined;
    return {
      warning:
        "the v2 API was in use, and this etcd lacks it: it ignores the v2 keys and would crash " +
        "on a v2 write or expiry, so stop all Holdfast members before starting it",
    };
  },
  afterEtcd: "nothing",
  downgrade: { isInUse: (v2) => v2.isActive, fence: "permanent" },
};

function costOf({ method, key, value }: V2Request): number {
  return method === "PUT" || method === "POST"
    ? NODE_OVERHEAD_BYTES + key.length + value.length
    : 0;
}
