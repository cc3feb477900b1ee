/** Quotas for prefixes and users. Their definitions and usage are replicated, in state/quotas. */
import { STORED_FEATURES } from "#apply";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { quotaFindings, quotaMetrics } from "./quota-report.ts";
import { type MemberQuotas, QuotaService } from "./quota-service.ts";

export function openQuotas(core: Core): Feature<MemberQuotas> {
  const quotas = new QuotaService(core);
  return {
    service: quotas,
    stored: STORED_FEATURES.quota,
    tick: () => quotas.tick(),
    storeReplaced: () => quotas.followStore(),
    close: undefined,
    findings: { shownTo: "root", list: () => quotaFindings(quotas.list(), core.owner.name) },
    metrics: () => quotaMetrics(quotas),
  };
}
