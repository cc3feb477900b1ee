/** What the fleet agent (`holdfast agent`, which manages membership) may do with its member. */
import { type ApplyResponse, STORED_FEATURES } from "#apply";
import type { Hosts } from "#recovery";
import { AlarmAction, AlarmType, type MemberAttributes } from "#wire";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import type { Waiter } from "../../core/common/types.ts";
import type { OwnWrites } from "../../core/log/own-writes.ts";
import { type DiskChecks, Fitness, type FitnessReport } from "./fitness.ts";

export interface LogPosition {
  readonly committed: number;
  readonly applied: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
}

export interface FleetAccess {
  /** The minor version of etcd that this member stays at, if its data was imported from etcd. */
  readonly keptMinorVersion: number | undefined;
  /** The writes that the member holds. Remains readable after the member has closed. */
  readonly writes: OwnWrites;
  logPosition(): LogPosition;
  /** The fleet agents' replicated state, as stored; undefined if there is none. */
  record(): string | undefined;
  /** The size of the store's file. */
  storeBytes(): number;
  fitness(): FitnessReport;
  /** Whether the member has left Raft because its disk lost votes or acknowledged entries. */
  hasLostData(): boolean;
  beganWithRestore(): boolean;
  /** Fences the member: it refuses clients but stays in Raft. Pass undefined to lift the fence. */
  fence(reason: string | undefined): void;
  isFenced(): boolean;
  /** Lets the member describe a fork from the facts of all hosts, as its supervisor does. */
  showHosts(hosts: (() => Hosts) | undefined): void;
  /**
   * Whether the member has lost contact with its leader. The serving state does not show this while
   * the member is catching up or fenced.
   */
  isCutOff(): boolean;
  isConnected(id: bigint): boolean;
  /** Dials a peer at these URLs. The member list does not change. */
  redirect(id: bigint, peerUrls: readonly string[]): void;
  /** Restricts priority-based leadership transfers to the members that `allows` accepts. */
  limitPriorityTransfers(allows: (id: bigint) => boolean): void;

  /* Only on the leader */

  /** Time since the peer last took part in Raft. */
  silentMs(id: bigint): number;
  /** The last index that the peer has stored. */
  matchIndex(id: bigint): number;
  /** Replicates the fleet agents' state in a member attributes entry, which etcd can apply. */
  commitRecord(
    content: { readonly fleet: string; readonly waived?: string },
    attributes: MemberAttributes,
    waiter: Waiter<ApplyResponse>,
  ): void;
  clearRollbackAlarm(id: bigint, waiter: Waiter<ApplyResponse>): void;
  /**
   * Adds a learner. This and the following membership changes skip the delay of
   * --strict-reconfig-check, because the caller checks the quorum itself.
   */
  addLearner(peerUrls: readonly string[], waiter: Waiter<unknown>): void;
  remove(id: bigint, waiter: Waiter<unknown>): void;
  /** Lets the member finish its writes. Call it just before `remove`. */
  prepareRemoval(id: bigint): Promise<void>;
  promote(id: bigint, waiter: Waiter<unknown>): void;
  setPeerUrls(id: bigint, peerUrls: readonly string[], waiter: Waiter<unknown>): void;
  transferLeadership(id: bigint, waiter: Waiter<unknown>): void;
}

/** Opens the fleet feature. It has no findings or metrics: the fleet agent reports its own. */
export function openFleet(
  core: Core,
  transfers: { allows: (id: bigint) => boolean },
  disk: DiskChecks,
): Feature<FleetAccess> {
  const { id: self, raft, state, network, proposer, cluster } = core;
  const fitness = new Fitness({ ...core, ...disk });
  const storeBytes = (): number => state.current.backend.sizeBytes().total;
  const service: FleetAccess = {
    keptMinorVersion: core.owner.keptMinorVersion,
    writes: core.writes,
    logPosition: () => {
      const { committed, applied, lastTerm, lastIndex } = raft;
      return { committed, applied, lastTerm, lastIndex };
    },
    record: () => state.current.machine.stored.fleet.text,
    storeBytes,
    fitness: () => fitness.report(),
    hasLostData: () => core.repair.rollbackEvidence !== undefined,
    beganWithRestore: () => core.origin() === "restored",
    fence: (reason) => void (core.repair.fenceReason = reason),
    isFenced: () => core.repair.fenceReason !== undefined,
    showHosts: (hosts) => void (core.repair.hosts = hosts),
    isCutOff: () => raft.isCutOff,
    isConnected: (id) => network.connectedSinceMs(id) !== undefined,
    redirect: (id, peerUrls) => network.update(id, peerUrls),
    limitPriorityTransfers: (allows) => void (transfers.allows = allows),
    silentMs: (id) => (id === self ? 0 : core.repair.detector.silentMs(id)),
    matchIndex: (id) => raft.progressOf(id)?.match ?? 0,
    commitRecord: (content, attributes, waiter) => {
      const entry = {
        kind: "memberAttributesSet",
        memberId: self,
        attributes,
        ...content,
      } as const;
      // Outside a fleet, an operator may choose a timeline on a follower, which must forward the
      // entry.
      if (core.owner.place?.isFleet === false) proposer.propose(entry, waiter);
      else proposer.proposeAsLeader(entry, waiter);
    },
    clearRollbackAlarm: (memberId, waiter) => {
      const alarm = { action: AlarmAction.DEACTIVATE, memberId, alarm: AlarmType.TIME_TRAVEL };
      proposer.proposeAsLeader({ kind: "alarm", alarm }, waiter);
    },
    addLearner: (peerUrls, waiter) => cluster.changes.add(peerUrls, true, waiter, true),
    prepareRemoval: (id) => cluster.departures.prepare(id),
    remove: (id, waiter) => cluster.changes.removeLost(id, waiter),
    promote: (id, waiter) => cluster.changes.promote(id, waiter),
    setPeerUrls: (id, peerUrls, waiter) => cluster.changes.update(id, peerUrls, waiter),
    transferLeadership: (id, waiter) => cluster.moveLeader(id, waiter),
  };
  return {
    service,
    stored: STORED_FEATURES.fleet,
    tick: (nowMs) => fitness.tick(nowMs),
    storeReplaced: undefined,
    close: undefined,
    findings: undefined,
    metrics: undefined,
  };
}
