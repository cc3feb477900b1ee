export { checkQuota, describeQuota, QUOTAS_MAX, quotaNotFound } from "./definition.ts";
export { quotaRefusalOf } from "./refusal.ts";
export { deleteQuotas, isQuotaDefinitionRow, readQuotas, restartCounts } from "./rows.ts";
export { type QuotaReader, QuotaTable } from "./table.ts";
export type { Tally } from "./tally.ts";
export type * from "./types.ts";
export { quotaFields } from "./feature.ts";
