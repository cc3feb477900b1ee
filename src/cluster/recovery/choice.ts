/**
 * Helpers for `holdfast disaster` on a cluster that has forked but still has a leader. The operator
 * chooses which timeline to keep, and the members of the other timeline then stop. No I/O.
 */
import { isWithout, permitByConsent, SPANS } from "#lineage";
import { array, type Infer, object } from "#schema";
import { checkDisaster, type DisasterPlan } from "./disaster-check.ts";
import { type BackupSide, isUnreplaced } from "./disaster-sides.ts";
import { CLUSTER_REF, type ClusterRef, type HostFacts, type Hosts } from "./facts.ts";
import { areRelated, sameTimeline } from "./forks.ts";
import { isSameCluster, isStopping } from "./hosts.ts";

/** How many election timeouts to wait for the discarded timeline's members to stop. */
const STOP_TIMEOUTS = 10;

export type Choice = Infer<typeof CHOICE>;
export const CHOICE = object({ waived: SPANS, replaces: array(CLUSTER_REF) });

/**
 * Builds the record of the operator's choice of timeline, which the leader then commits. It
 * discards only the writes that the operator was shown.
 */
export function choiceOf({ lineage }: HostFacts, { shown, replaces }: DisasterPlan): Choice {
  return { waived: permitByConsent(lineage, shown).waived, replaces };
}

/** Whether a member of a timeline that this host's side has replaced may still accept writes. */
export function isOtherSideRunning([self, ...others]: Hosts): boolean {
  const own = sameTimeline(self, others);
  return others.some((other) => {
    const { member } = other;
    const mayWrite = member ? !own.includes(other) && member.isFenced !== true : isStopping(other);
    return mayWrite && areRelated(self, other) && !isUnreplaced(other, self);
  });
}

/**
 * Resolves when the replaced members have stopped, or after STOP_TIMEOUTS election timeouts.
 * `pause` waits for one election timeout.
 */
export async function untilOthersStop(
  host: { freshHosts(): Promise<Hosts> },
  pause: () => Promise<unknown>,
): Promise<void> {
  for (let waited = 0; waited < STOP_TIMEOUTS; waited += 1) {
    if (!isOtherSideRunning(await host.freshHosts())) return;
    await pause();
  }
}

/**
 * After a restore: discards the writes that the replaced clusters accepted until they stopped, as
 * the question announced. Any other cluster needs a question of its own.
 */
export async function discardLateWrites(
  host: { freshHosts(): Promise<Hosts>; keep(plan: DisasterPlan): Promise<void> },
  { replaces }: DisasterPlan,
  backups: () => Promise<readonly BackupSide[] | string>,
  pause: () => Promise<unknown>,
): Promise<void> {
  const wasShown = (one: ClusterRef): boolean =>
    replaces.some((other) => isSameCluster(one, other));
  for (let round = 0; round < STOP_TIMEOUTS; round += 1) {
    // A write that was in flight when its host stopped serving may still be committed.
    await pause();
    const { plan } = checkDisaster(await host.freshHosts(), 0, await backups());
    if (plan?.kind !== "keep" || !plan.replaces.every(wasShown)) return;
    await host.keep(plan);
  }
}

/**
 * Whether a host whose data an operator chose to keep has been replaced between its reports
 * `before` and `now`. That happens if the other side of the fork was chosen too.
 */
export function hasGivenWay(before: HostFacts, now: HostFacts): boolean {
  return now.replacedBy !== undefined || !now.hasData || isWithout(now.lineage, before.lineage);
}
