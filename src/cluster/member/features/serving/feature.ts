/** Reports that this member is slow, or is forwarding its clients' calls to another member. */
import { formatId } from "#datadir";
import { diagnose, type Finding } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { isReady } from "../../core/replication/serving.ts";
import { isStall } from "../../core/replication/stall-checker.ts";

/**
 * A member gets the `slow-member` finding once it has been slow for this many election timeouts.
 */
const SLOW_AGE_MIN = 5;

export interface ServingReport {
  /**
   * Resolves if a restarted member cannot catch up but can forward calls, and so should accept
   * clients. Never resolves for a new member, which does not know yet whether clients must
   * authenticate.
   */
  readonly forwardsAtStart: Promise<void>;
  /**
   * True from then until the member has caught up. It must serve no call itself meanwhile, because
   * its users and roles are as old as its last run.
   */
  readonly onlyForwards: boolean;
}

export function openServingReport(core: Core): Feature<ServingReport> {
  const { id, lifecycle, peerCalls, raft, serving, state } = core;
  const { promise: forwardsAtStart, resolve } = Promise.withResolvers<void>();
  const hasServed = state.current.machine
    .members()
    .some((row) => row.id === id && row.clientUrls.length > 0);
  const committedAtStart = raft.committed;
  let forwardsEarly = false;
  return {
    service: {
      forwardsAtStart,
      get onlyForwards() {
        return forwardsEarly && !lifecycle.isPublished;
      },
    },
    stored: undefined,
    tick: () => {
      if (lifecycle.isPublished || !hasServed || peerCalls.forwardsTo === undefined) return;
      if (raft.applied < committedAtStart || !isStall(serving.state) || isReady(serving)) return;
      forwardsEarly = true;
      resolve();
    },
    storeReplaced: undefined,
    close: undefined,
    findings: {
      shownTo: "user",
      list: () => (lifecycle.isPublished || forwardsEarly ? findingsOf(core) : []),
    },
    metrics: undefined,
  };
}

/**
 * Reports slow and stalled members. Repairs and learners that are catching up are reported
 * elsewhere.
 */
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
