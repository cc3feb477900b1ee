import { clip, type Fields, keyField } from "#feature";
import type { QuotaSpec } from "#wire";

export function quotaFields(quota: QuotaSpec): Fields {
  return {
    ...(quota.user === "" ? keyField("prefix", quota.prefix) : { targetUser: clip(quota.user) }),
    maxBytes: quota.bytesMax || undefined,
    maxKeys: quota.keysMax || undefined,
    maxRequestsPerSecond: quota.requestsPerSecondMax || undefined,
    warnOnly: quota.isWarnOnly || undefined,
  };
}
