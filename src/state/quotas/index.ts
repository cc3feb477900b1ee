export { checkQuota, describeQuota, QUOTAS_MAX, quotaNotFound } from "./definition.ts";
export { QUOTA_FEATURE, type QuotaResult } from "./feature.ts";
export { quotaRefusalOf } from "./refusal.ts";
export { type QuotaReader, QuotaTable } from "./table.ts";
export type { Tally } from "./tally.ts";
export type * from "./types.ts";
