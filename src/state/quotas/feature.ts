/**
 * Applies and audits the log entries that change quotas, and defines what happens to quotas in a
 * restore, export or downgrade. etcd does not support them.
 */
import { waitFor } from "#base";
import { errors } from "#errors";
import { clip, keyField, type StoredFeature } from "#feature";
import type { OperationOf } from "#wire";
import { deleteQuotas, isQuotaDefinitionRow, readQuotas, restartCounts } from "./rows.ts";
import type { QuotaTable } from "./table.ts";

export type QuotaResult = { readonly kind: "quota" };

export const QUOTA_FEATURE: StoredFeature<QuotaTable, OperationOf<"quota">, QuotaResult> = {
  entries: {
    kinds: ["quota"],
    *apply(quotas, { action, quota }, { index, caller, authorizer, alarms, budget }) {
      yield* waitFor(quotas.prefetchCount(quota));
      quotas.noteEntry(index);
      if (alarms.isCorrupt) return errors.Corrupt;
      // Only root may set or delete a quota. A "count" entry, which measures the existing keys
      // under a new quota, needs no permission, because the leader proposes it and no user is
      // involved.
      const denial = action === "count" ? undefined : authorizer.checkRoot(caller);
      return denial ?? quotas.apply(action, quota, budget) ?? { kind: "quota" };
    },
    cost: () => 0,
    audit({ action, quota }) {
      if (action === "count") return undefined;
      const { prefix, user } = quota;
      return {
        operation: action === "set" ? "QuotaSet" : "QuotaDelete",
        ...(user === "" ? keyField("prefix", prefix) : { targetUser: clip(user) }),
        maxBytes: quota.bytesMax || undefined,
        maxKeys: quota.keysMax || undefined,
        maxRequestsPerSecond: quota.requestsPerSecondMax || undefined,
        warnOnly: quota.isWarnOnly || undefined,
      };
    },
    isKnownTo: () => false,
  },
  holdsData: (quotas) => quotas.isUsed,
  isRestored: (table, key) => table === "cluster" && isQuotaDefinitionRow(key),
  afterRestore(backend, { mayBeWrittenByEtcd }) {
    if (mayBeWrittenByEtcd) restartCounts(backend);
  },
  beforeExport(backend) {
    const { prefixes, users } = readQuotas(backend);
    if (prefixes.length + users.length === 0) return undefined;
    return {
      refusal:
        "the cluster has quotas, which etcd cannot enforce; start the member, and delete them " +
        "with `holdfast ctl quota delete`",
    };
  },
  afterEtcd: deleteQuotas,
  downgrade: {
    isInUse: (quotas) => quotas.isUsed,
    fence: {
      lastIndex: (quotas) => quotas.lastIndex,
      message:
        "not replicating to a member that lacks quotas, which this cluster uses; run Holdfast " +
        "on it, remove it, or delete all quotas with `holdfast ctl quota delete`",
    },
  },
};
