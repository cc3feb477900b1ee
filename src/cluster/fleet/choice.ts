/** An operator's choice between two histories, made on a cluster that has a leader. Pure. */
import { isWithout, permitByConsent, SPANS } from "#lineage";
import { array, type Infer, object } from "#schema";
import type { DisasterPlan } from "./disaster-check.ts";
import { isUnreplaced } from "./disaster-sides.ts";
import { areRelated, withoutForks } from "./host/forks.ts";
import { CLUSTER_REF, isSameCluster } from "./record.ts";
import type { HostReport } from "./report.ts";

export type Choice = Infer<typeof CHOICE>;
export const CHOICE = object({ waived: SPANS, replaces: array(CLUSTER_REF) });

/** What the leader commits. Writes since the operator was asked are not part of it. */
export function choiceOf({ lineage }: HostReport, { shown, replaces }: DisasterPlan): Choice {
  return { waived: permitByConsent(lineage, shown).waived, replaces };
}

/** Whether a member of a history that this host's has replaced may still take writes. */
export function isOtherSideRunning([self, ...others]: readonly [
  HostReport,
  ...HostReport[],
]): boolean {
  const side = withoutForks(self, others);
  return others.some((other) => {
    const isOwn = side.includes(other) && isSameCluster(other.cluster, self.cluster);
    // While its member stops, a host reports no lineage, so its side is unknown.
    const mayWrite = other.member === undefined ? other.omitsLineage === true : !isOwn;
    return mayWrite && areRelated(self, other) && !isUnreplaced(other, self);
  });
}

/** Whether a host that was chosen `before` has given way, as the other side was chosen too. */
export function hasGivenWay(before: HostReport, now: HostReport): boolean {
  return now.replacedBy !== undefined || !now.hasData || isWithout(now.lineage, before.lineage);
}
