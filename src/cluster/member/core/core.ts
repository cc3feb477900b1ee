/**
 * Builds the member's core components in dependency order. Each component's options list what it
 * uses from earlier components. It notifies later components through events, which runner.ts
 * connects.
 */
import { GRPC_OVERHEAD_BYTES } from "#base";
import { readAncestors } from "#datadir";
import type { Consistency } from "#integrity";
import type { ClusterOrigin, PeerNetwork } from "#peer-api";
import { Scheduler } from "#scheduler";
import { RangeReader } from "#wal";
import { revisionOfRecord } from "#wire";
import { AlarmRaiser } from "./cluster/alarm-raiser.ts";
import { BlockedLeader } from "./cluster/blocked-leader.ts";
import { ClusterService } from "./cluster/cluster-service.ts";
import { Elections } from "./cluster/elections.ts";
import { Negotiation } from "./cluster/negotiation.ts";
import { Replicas } from "./cluster/replicas.ts";
import { Lifecycle } from "./common/lifecycle.ts";
import { electionTicksOf, requestTimeoutMsOf } from "./common/settings.ts";
import type { MemberInputs, RecoveredMember } from "./inputs.ts";
import { AppliedLog } from "./log/applied-log.ts";
import { ConfStates } from "./log/conf-states.ts";
import { LogReleaser } from "./log/log-releaser.ts";
import { OwnWrites } from "./log/own-writes.ts";
import { RaftStorage } from "./log/raft-storage.ts";
import { LocalReads } from "./reads/local-reads.ts";
import { WatchPump } from "./reads/watch-pump.ts";
import { Repair } from "./repair/repair.ts";
import { StateRepair } from "./repair/state-repair.ts";
import { Driver } from "./replication/driver.ts";
import { LeaderForwarder } from "./replication/leader-forwarder.ts";
import { Proposer } from "./replication/proposer.ts";
import type { RaftStatus } from "./replication/raft-status.ts";
import { ReadBarrier } from "./replication/read-barrier.ts";
import type { Distance } from "./replication/round-trips.ts";
import { Serving } from "./replication/serving.ts";
import { Maintenance } from "./snapshot/maintenance.ts";
import { Snapshots } from "./snapshot/snapshots.ts";
import { StateRef } from "./store/state-ref.ts";
import { PeerCalls } from "./cluster/peer-calls.ts";
import type { MemberEnvironment } from "./common/environment.ts";

/** The components that are built before the Raft node. */
interface Base
  extends MemberEnvironment,
    MemberInputs,
    Pick<RecoveredMember, "eventLog" | "paths" | "wal"> {
  readonly lifecycle: Lifecycle;
  readonly state: StateRef;
  readonly confStates: ConfStates;
  readonly storage: RaftStorage;
  readonly appliedLog: AppliedLog;
  readonly scheduler: Scheduler;
  readonly network: PeerNetwork;
  /**
   * The cluster's incarnation ID. Like `origin`, it is known even if the store is lost or empty.
   */
  readonly incarnation: () => string | undefined;
  readonly origin: () => ClusterOrigin | undefined;
  /** The incarnation that the cluster was recovered or restored from. */
  readonly parent: () => string | undefined;
}

interface Replication extends Base {
  readonly driver: Driver;
  readonly raft: RaftStatus;
  readonly distance: Distance;
  readonly proposer: Proposer;
  readonly forwarder: LeaderForwarder;
  readonly negotiation: Negotiation;
  readonly replicas: Replicas;
  readonly alarms: AlarmRaiser;
  readonly writes: OwnWrites;
}

interface Membership extends Replication {
  readonly stateRepair: StateRepair;
  readonly consistency: Consistency;
  readonly cluster: ClusterService;
  readonly releaser: LogReleaser;
  readonly repair: Repair;
  readonly elections: Elections;
}

export interface Core extends Membership {
  readonly barrier: ReadBarrier;
  readonly serving: Serving;
  readonly peerCalls: PeerCalls;
  readonly blockedLeader: BlockedLeader;
  readonly snapshots: Snapshots;
  readonly maintenance: Maintenance;
  readonly watch: WatchPump;
  readonly reads: LocalReads;
}

export function openCore(environment: MemberEnvironment, inputs: MemberInputs): Core {
  const parts = openMembership(openReplication(openBase(environment, inputs)));
  const { state, settings, wal, repair, stateRepair, owner } = parts;
  const { inbox, maintenancePacer: pacer } = parts.recovered;
  const { openBackend, openStore, progressIntervalMs } = owner;
  const snapshots = new Snapshots({ ...parts, openBackend, openStore, pacer, inbox });
  const watch = new WatchPump({
    ...parts,
    progressIntervalMs,
    fragmentBytesMax: settings.requestBytesMax + GRPC_OVERHEAD_BYTES,
    budgetBytes: settings.memory?.cache,
    responseBytesMax: settings.memory?.watchResponse,
    isPaused: () => repair.isQuarantined,
    onBroken: (error) => stateRepair.repairOrFail(error),
  });
  const reads = new LocalReads({ state, watch, repair, stateRepair });
  pacer.observe(() => {
    const { count, sum } = wal.metrics.syncs.totalSeconds;
    const recentSyncMs = wal.metrics.recentFsyncMs;
    return { syncs: count, syncMs: sum * 1_000, recentSyncMs, reads: reads.ranges };
  });
  return {
    ...parts,
    snapshots,
    watch,
    reads,
    barrier: new ReadBarrier(parts),
    serving: new Serving({ ...parts, snapshots, isCatchingUp: () => isCatchingUp(parts) }),
    peerCalls: new PeerCalls(parts),
    blockedLeader: new BlockedLeader(parts),
    maintenance: new Maintenance({ ...parts, snapshots }),
  };
}

/**
 * Whether this member is a learner that will be promoted automatically. This excludes replicas, and
 * learners that an operator added, which behave as in etcd.
 */
function isCatchingUp({ id, raft, repair, replicas, state }: Membership): boolean {
  if (raft.progressOf(id)?.isLearner !== true || replicas.includesSelf) return false;
  // The part of the fleet record that a restore keeps has no revision.
  return repair.awaitsPromotion || revisionOfRecord(state.current.machine.stored.fleet.text) > 0;
}

function openBase(environment: MemberEnvironment, { recovered, owner }: MemberInputs): Base {
  const { disk, clock, timers, logger, settings } = environment;
  const { wal, log, paths, eventLog } = recovered;
  const state = new StateRef(recovered.local);
  const confStates = new ConfStates(log.confState);
  const reader = new RangeReader(disk, wal);
  const storage = new RaftStorage({
    log,
    cacheBytesMax: settings.logCacheBytes,
    memoryBytesMax: settings.logMemoryBytes,
    memory: settings.memory,
    load: (lo, hi, bytesMax, termOf) => reader.read(lo, hi, bytesMax, termOf),
    // Describes a snapshot at the applied index. The data that is sent later may be newer.
    snapshotMetadata: () => {
      const { index, term } = state.current.backend.applied;
      if (index === 0) return undefined;
      return { data: Buffer.alloc(0), metadata: { index, term, confState: confStates.current } };
    },
    onLoadFailed: (error) =>
      logger.error("cannot read old WAL entries; followers that need them get a snapshot", {
        error: error.message,
      }),
  });
  return {
    ...environment,
    ...{ recovered, owner, wal, paths, eventLog, state, confStates, storage },
    lifecycle: new Lifecycle(),
    appliedLog: new AppliedLog(storage, new RangeReader(disk, wal)),
    scheduler: new Scheduler(clock, timers, settings.memory?.queue),
    network: owner.openNetwork(),
    incarnation: () => state.current.machine.incarnation ?? recovered.incarnation,
    origin: () => state.current.machine.bootstrap.origin ?? recovered.origin,
    parent: () => readAncestors(state.current.backend, environment.clusterId)?.[0],
  };
}

function openReplication(base: Base): Replication {
  const { settings, clock, lifecycle, state } = base;
  const driver = new Driver(base);
  const { status: raft, distance } = driver;
  const proposer = new Proposer({
    ...base,
    driver,
    wallMs: clock.wallMs(),
    requestBytesMax: settings.requestBytesMax,
    hasClusterVersion: () => state.current.machine.clusterVersion !== undefined,
  });
  const forwarder = new LeaderForwarder({
    ...base,
    nowMs: () => clock.monotonicMs(),
    timeoutMs: requestTimeoutMsOf(settings),
    leader: () => raft.leader,
    isStopped: () => lifecycle.isStopped,
  });
  const parts = { ...base, driver, raft, distance, proposer, forwarder };
  const negotiation = new Negotiation({
    ...parts,
    onUnsupported: (error) => lifecycle.fail(error),
  });
  const replicas = new Replicas({ ...parts, negotiation });
  return {
    ...parts,
    negotiation,
    replicas,
    alarms: new AlarmRaiser(parts),
    writes: new OwnWrites({
      ...parts,
      log: parts.driver.node.raft.log,
      heldWrites: base.recovered.boot.stored.heldWrites,
    }),
  };
}

function openMembership(replication: Replication): Membership {
  const { recovered, owner, settings, raft, network, confStates } = replication;
  const { name, place, discovery, tokenId, onReplaced, onRemoved } = owner;
  const stateRepair = new StateRepair({ ...replication, damage: recovered.storeLoss });
  const { consistency } = stateRepair;
  const cluster = new ClusterService({
    ...replication,
    consistency,
    queryPeers: discovery?.queryPeers,
  });
  const releaser = new LogReleaser({
    ...replication,
    snapshotIndex: recovered.snapshotIndex,
    confState: () => confStates.current,
    hasReplicas: () => replication.replicas.count > 0,
    isDiskLow: (): boolean => repair.files.isDiskLow,
    matchOf: (id) =>
      raft.isLeader && network.connectedSinceMs(id) !== undefined
        ? raft.progressOf(id)?.match
        : undefined,
    onFatal: (error) => stateRepair.repairOrFail(error),
  });
  const parts = { ...replication, stateRepair, consistency, cluster, releaser };
  const repair = new Repair({
    ...parts,
    ...{ name, place, discovery, tokenId, onReplaced, onRemoved },
    boot: recovered.boot,
    beganEmpty: recovered.origin === "empty",
    knownPeers: recovered.knownPeers,
    pacer: recovered.maintenancePacer,
    unapplied: recovered.log.entries,
    dataDirectory: recovered.paths.root,
    own: replication.incarnation,
  });
  const { detector } = repair;
  const elections = new Elections({
    ...parts,
    detector,
    electionTicks: electionTicksOf(settings),
    heartbeatMs: settings.heartbeatMs,
    isAdvancing: settings.electionTickAdvance,
    hasPreVote: settings.preVote,
    voters: () => cluster.voters,
    // Do not fast-forward election ticks while this member may not campaign.
    isConnected: (other) => detector.mayVote && network.connectedSinceMs(other) !== undefined,
  });
  return { ...parts, repair, elections };
}
