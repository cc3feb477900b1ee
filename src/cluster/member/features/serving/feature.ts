/** Reports a member that is slow, or whose clients another member serves. */
import { formatId } from "#datadir";
import { diagnose, type Finding } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { isReady } from "../../core/replication/serving.ts";
import { isStall } from "../../core/replication/stall-checker.ts";

/** A member is reported as slow after this many election timeouts. */
const SLOW_AGE_MIN = 5;

export function openServingReport(core: Core): Feature<undefined> {
  return {
    service: undefined,
    stored: undefined,
    tick: undefined,
    storeReplaced: undefined,
    close: undefined,
    findings: { shownTo: "user", list: () => findingsOf(core) },
    metrics: undefined,
  };
}

/** A repair, and a learner that catches up, have findings of their own. */
function findingsOf({
  serving,
  peerCalls: { forwardsTo },
  state,
  owner: { name },
}: Core): Finding[] {
  const row = state.current.machine.members().find(({ id }) => id === forwardsTo);
  const to = forwardsTo === undefined ? undefined : row?.name || formatId(forwardsTo);
  if (serving.state === "slow" && serving.age >= SLOW_AGE_MIN) {
    return [diagnose("slow-member", { name, ...(to !== undefined && { to }) })];
  }
  if (to === undefined || !isStall(serving.state) || isReady(serving)) return [];
  const waitsFor = serving.state === "not applying" ? "disk" : "leader";
  return [diagnose("forwarding", { name, to, waitsFor })];
}
