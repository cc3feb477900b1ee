/** Collects the counters of a member's components when the metrics page is read. */
import type { MemberParts } from "./core.ts";
import type { MemberMetrics } from "./common/types.ts";

export function collectMetrics(parts: MemberParts): MemberMetrics {
  const { driver, cluster } = parts;
  const { wal } = parts.recovered;
  const { store, lessor, pacer, compactionWorker, machine, isDefragmenting } = parts.state.current;
  return {
    fsyncSeconds: wal.metrics.fsyncSeconds,
    walWriteBytes: wal.metrics.writeBytes,
    commitSeconds: pacer.commitSeconds,
    watch: parts.watch.hub.stats,
    leases: { ...parts.leases.stats, count: lessor.size },
    operations: { ...parts.applier.operations, ranges: parts.reads.ranges },
    proposalsPending: driver.proposals.size,
    proposalsFailed: parts.proposer.failed,
    batching: {
      waiting: driver.proposals.waiting,
      shed: driver.proposals.shed,
      window: driver.window.size,
    },
    repair: parts.repair.metrics,
    pacing: parts.recovered.maintenancePacer.metrics,
    keys: store.keyCount,
    stateBytes: parts.state.current.stateBytes,
    diskSpace: parts.repair.storeDiskSpace,
    compactRevision: store.compactRevision,
    store: store.stats,
    compactionPauseMs: {
      index: compactionWorker.indexPauseMs,
      delete: compactionWorker.deletePauseMs,
    },
    isDefragmenting,
    leaseTtlSeconds: parts.applier.leaseTtlSeconds,
    snapshotSaveSeconds: parts.snapshots.saveSeconds,
    authRevision: machine.auth.revision,
    cluster: {
      leaderChanges: cluster.leadership.changes,
      heartbeatSendFailures: parts.stalls.lateTicks,
      slowReadIndexes: driver.reads.slow,
      readIndexesFailed: driver.reads.failed,
      learnerPromotions: cluster.changes.promotions,
      learnerPromotionFailures: cluster.changes.promotionFailures,
      snapshotsBeingApplied: parts.snapshots.isInstalling ? 1 : 0,
      leaderPriority: parts.priorities.of(parts.environment.id),
      isLeaderHeld: driver.isLeader && parts.priorities.isHeld,
      priorityTransfers: parts.priorityTransfers.count,
    },
  };
}
