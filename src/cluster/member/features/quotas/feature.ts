/** Quotas for prefixes and users. Their definitions and usage are replicated, in state/quotas. */
import { STORED_FEATURES } from "#apply";
import { formatId } from "#datadir";
import { releaseText } from "#peer-api";
import { diagnose, type Finding } from "#runbook";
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
    findings: {
      shownTo: "root",
      list: () => [...fencedMembers(core), ...quotaFindings(quotas.list(), core.owner.name)],
    },
    metrics: () => quotaMetrics(quotas),
  };
}

/**
 * On the leader, reports the members that receive no entries because they lack quota support
 * (feature-fence.ts). These members appear to have no leader.
 */
function fencedMembers({ state, raft, negotiation }: Core): Finding[] {
  if (!raft.isLeader || !state.current.machine.stored.quota.isUsed) return [];
  return negotiation.blockingMembers("quota").flatMap(({ id, name, release }) => {
    const facts = release && { name: name || formatId(id), release: releaseText(release) };
    return facts === undefined ? [] : [diagnose("member-lacks-quotas", facts)];
  });
}
