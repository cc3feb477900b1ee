/**
 * Support for replicas, which are permanent learners that serve clients. A replica measures its lag
 * and decides when it may serve. The leader enforces the space quota on behalf of its replicas.
 */
import { STORED_FEATURES } from "#apply";
import { gauge } from "#prometheus";
import { NONE } from "#raft";
import { diagnose } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { Lag } from "./lag.ts";

/**
 * After a start, a replica waits this many election timeouts for a leader. If it finds none, it
 * starts serving its local data.
 */
const LEADER_WAIT_TIMEOUTS = 3;

export interface MemberReplica {
  /** Whether member `id` is a replica. */
  has(id: bigint): boolean;
  /** Whether this member is a replica that serves clients. */
  readonly isServing: boolean;
  /** Resolves if a restarted replica finds no leader, and so starts serving its local data. */
  readonly leaderless: Promise<void>;
  /** The time since this replica last had every committed write. Undefined if it never had. */
  readonly lagMs: number | undefined;
  /**
   * Why this replica would raise NOSPACE if it were promoted to voter; undefined if it would not.
   */
  readonly unfitness: string | undefined;
}

export function openReplica(core: Core): Feature<MemberReplica> {
  const { id, replicas, raft, lifecycle, settings, recovered, owner, clock } = core;
  const lag = new Lag(core, recovered.currentAtMs);
  const leaderless = Promise.withResolvers<void>();
  let isLeaderless = false;
  let leaderSeenMs = clock.monotonicMs();
  const hasCaughtUp = (): boolean => lifecycle.isPublished || isLeaderless;
  const service: MemberReplica = {
    has: (member) => replicas.has(member),
    get isServing() {
      return hasCaughtUp() && replicas.includesSelf;
    },
    leaderless: leaderless.promise,
    get lagMs() {
      return replicas.includesSelf ? lag.ms : undefined;
    },
    get unfitness() {
      return replicas.includesSelf ? unfitnessOf(core) : undefined;
    },
  };
  const serveIfLeaderless = (nowMs: number): void => {
    if (raft.leader !== NONE) leaderSeenMs = nowMs;
    const hasWaited = nowMs - leaderSeenMs >= LEADER_WAIT_TIMEOUTS * settings.electionTimeoutMs;
    // Before serving, apply all entries known to be committed. After a crash, the stored commit
    // index may be lower than the last one that this replica saw.
    if (!hasWaited || lag.ms === undefined || raft.applied < raft.committed) return;
    isLeaderless = true;
    core.logger.warn("this replica finds no leader; serving serializable reads and watches only");
    leaderless.resolve();
  };
  return {
    service,
    stored: STORED_FEATURES.voterZones,
    tick: (nowMs) => {
      if (raft.isLeader && replicas.count > 0) enforceQuota(core);
      if (!replicas.includesSelf) return;
      if (!hasCaughtUp()) serveIfLeaderless(nowMs);
      if (!core.repair.isQuarantined) lag.tick(nowMs);
    },
    storeReplaced: undefined,
    close: () => (lifecycle.hasFailed ? undefined : lag.close()),
    findings: {
      shownTo: "user",
      list: () =>
        settings.isReplica === true && core.cluster.voters.includes(id)
          ? [diagnose("replica-votes", { name: owner.name, place: owner.place })]
          : [],
    },
    metrics: () => {
      const { lagMs } = service;
      return lagMs === undefined
        ? []
        : [
            gauge(
              "holdfast_replica_lag_seconds",
              "On a replica: the time since it last had every committed write.",
              () => lagMs / 1_000,
            ),
          ];
    },
  };
}

function unfitnessOf({ state, repair, proposer }: Core): string | undefined {
  if (repair.files.isDiskLow) return "its disk is nearly full";
  // NOSPACE is already raised, so promoting this replica would make nothing worse.
  if (state.current.alarmSet.isCapped) return undefined;
  if (proposer.memoryLimit?.isStateFull === true) return "its memory limit is too low";
  const isWithinQuota = state.current.quota.admits(1);
  return isWithinQuota ? undefined : "its --quota-backend-bytes is too low";
}

/**
 * Raises NOSPACE if the leader is over its quota. Replicas do not check the quota before they
 * propose, so nothing else limits the writes that arrive through them.
 */
function enforceQuota({ state, proposer, alarms }: Core): void {
  if (!state.current.quota.admits(1) && proposer.mayFreeSpace?.() !== true) alarms.noSpace();
}
