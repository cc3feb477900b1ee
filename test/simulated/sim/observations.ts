/** Counters of the events that faults cause in a cluster. */
import type { SimulatedCluster } from "../cluster/harness.ts";

export const OBSERVED = [
  /** Terms that had a leader. */
  "leaderships",
  /** Terms in which a member asked for votes or pre-votes. */
  "campaigns",
  "restarts",
  /** Members that exited with an error, and starts that were refused. */
  "failures",
  "startsRefused",
  /** Integrity and self-repair events that members recorded. */
  "repairEvents",
  /** Members that stopped serving to wait for a replacement store, and those that got one. */
  "quarantines",
  "storesReplaced",
  /** Members that detected a disk rollback, and those that then became voters again. */
  "disksFoundOld",
  "comebacks",
  /** Sectors lost in crashes. */
  "sectorsLost",
  /** Disk calls that failed, and those that found the disk full. */
  "diskErrors",
  "diskFull",
  "lostByCut",
  "lostByRate",
  "doubled",
  "overtaken",
  /** Snapshot transfers that broke, and those that completed. */
  "snapshotsBroken",
  "snapshots",
  /** Appends that a follower rejected because its log did not match the leader's. */
  "appendsRefused",
  /** Callbacks that were delayed because their process was paused. */
  "heldRuns",
  /** Reads of a wall clock that was wrong. */
  "wrongClockReads",
  /** Client requests that were refused, or whose member went down before it responded. */
  "refusals",
  /** Members added, promoted or removed; compactions and defragmentations done. */
  "membershipChanges",
  "compactions",
  "defragmentations",
  /** Calls, Watch streams and lease renewals that reached a member through another one. */
  "forwardedCalls",
  "forwardedWatches",
  "forwardedRenewals",
  /** Faults that hit a serving member or its link during that. */
  "forwardingsBroken",
] as const;

export type Observation = (typeof OBSERVED)[number];
export type Observations = Readonly<Record<Observation, number>>;

/** Counters that the faults increment themselves. */
export interface Done {
  membershipChanges: number;
  compactions: number;
  defragmentations: number;
  forwardingsBroken: number;
}

/** The current counters, including those of hosts that have left the cluster. */
export function observe(cluster: SimulatedCluster, done: Done, refusals: number): Observations {
  const { counts } = cluster.network;
  const { nodes } = cluster;
  const sum = (of: (node: (typeof nodes)[number]) => number): number =>
    [...nodes, ...cluster.forgotten].reduce((total, node) => total + of(node), 0);
  return {
    leaderships: cluster.invariants.leaders.size,
    campaigns: cluster.campaigns.size,
    restarts: sum((node) => Math.max(0, node.counts.starts - 1)),
    failures: sum((node) => node.counts.failures),
    startsRefused: sum((node) => node.counts.startsRefused),
    repairEvents: sum((node) => node.counts.repairEvents),
    quarantines: sum((node) => node.counts.quarantines),
    storesReplaced: sum((node) => node.counts.storesReplaced),
    disksFoundOld: sum((node) => node.counts.disksFoundOld),
    comebacks: sum((node) => node.counts.comebacks),
    sectorsLost: sum((node) => node.disk.sectorsLost),
    diskErrors: sum((node) => node.disk.failed),
    diskFull: sum((node) => node.disk.refusedFull),
    lostByCut: counts.lostByCut,
    lostByRate: counts.lostByRate,
    doubled: counts.doubled,
    overtaken: counts.overtaken,
    snapshotsBroken: counts.broken,
    snapshots: cluster.snapshotsDelivered,
    appendsRefused: cluster.appendsRefused,
    heldRuns: sum((node) => node.counts.heldRuns + node.process.heldRuns),
    wrongClockReads: sum((node) => node.counts.wrongWallReads + node.process.wrongWallReads),
    refusals,
    ...done,
    ...cluster.forwarded.counts,
  };
}
