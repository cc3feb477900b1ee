/**
 * Builds the core: the log, replication, membership, the store, snapshots and reads. A component
 * names what it uses of these in its options. runner.ts starts the result, with its features.
 */
import { GRPC_OVERHEAD_BYTES } from "#base";
import type { ClusterOrigin, PeerNetwork } from "#io";
import { Scheduler } from "#scheduler";
import { RangeReader } from "#wal";
import type { ConfState } from "#wire";
import { AlarmRaiser } from "./cluster/alarm-raiser.ts";
import { ClusterService } from "./cluster/cluster-service.ts";
import { Negotiation } from "./cluster/negotiation.ts";
import { Lifecycle } from "./common/lifecycle.ts";
import { electionTicksOf, requestTimeoutMsOf } from "./common/settings.ts";
import type { Ports } from "./feature.ts";
import type { MemberEnvironment, MemberInputs } from "./inputs.ts";
import { AppliedLog } from "./log/applied-log.ts";
import { LogReleaser } from "./log/log-releaser.ts";
import { ObsoleteEntries } from "./log/obsolete-entries.ts";
import { RaftStorage } from "./log/raft-storage.ts";
import { PeerSide } from "./peer-side.ts";
import { LocalReads } from "./reads/local-reads.ts";
import { WatchPump } from "./reads/watch-pump.ts";
import { Driver } from "./replication/driver.ts";
import { LeaderForwarder } from "./replication/leader-forwarder.ts";
import { Proposer } from "./replication/proposer.ts";
import { ReadBarrier } from "./replication/read-barrier.ts";
import { Maintenance } from "./snapshot/maintenance.ts";
import { Snapshots } from "./snapshot/snapshots.ts";
import { StateRef } from "./store/state-ref.ts";

/** What exists before Raft does. */
interface Base extends MemberEnvironment, MemberInputs {
  readonly lifecycle: Lifecycle;
  readonly state: StateRef;
  readonly storage: RaftStorage;
  readonly scheduler: Scheduler;
  /** Both are known even while the store is lost or empty. */
  readonly incarnation: () => string | undefined;
  readonly origin: () => ClusterOrigin | undefined;
  /** Repairs a corrupt store from a peer, or else stops the member. */
  readonly repairOrFail: (error: Error) => void;
}

interface Replication extends Base {
  readonly peerSide: PeerSide;
  readonly network: PeerNetwork;
  readonly driver: Driver;
  readonly proposer: Proposer;
  readonly forwarder: LeaderForwarder;
  readonly negotiation: Negotiation;
  readonly alarms: AlarmRaiser;
}

export interface Core extends Replication {
  readonly cluster: ClusterService;
  readonly barrier: ReadBarrier;
  readonly appliedLog: AppliedLog;
  readonly releaser: LogReleaser;
  readonly obsoleteEntries: ObsoleteEntries;
  readonly snapshots: Snapshots;
  readonly maintenance: Maintenance;
  readonly watch: WatchPump;
  readonly reads: LocalReads;
}

/** `ports` is not called before the member runs, since the features are built on the result. */
export function openCore(
  environment: MemberEnvironment,
  inputs: MemberInputs,
  ports: () => Ports,
): Core {
  const { recovered, owner } = inputs;
  const { wal, paths, inbox, maintenancePacer: pacer } = recovered;
  const replication = openReplication(openBase(environment, inputs, ports, later), ports);
  const { state, storage, settings } = replication;
  const cluster = openCluster(replication, ports);
  const releaser = openReleaser(replication, cluster);
  const onDamage = (error: Error): void => ports().repair.faults.report(error);
  const snapshots = new Snapshots({
    ...replication,
    changes: cluster.changes,
    logHold: releaser,
    integrity: () => ports().repair.store,
    openBackend: owner.openBackend,
    openStore: owner.openStore,
    onDamage,
    pacer,
    paths,
    wal,
    inbox,
  });
  const watch = new WatchPump({
    ...replication,
    progressIntervalMs: owner.progressIntervalMs,
    fragmentBytesMax: settings.requestBytesMax + GRPC_OVERHEAD_BYTES,
    budgetBytes: settings.memory?.cache,
    isPaused: () => ports().repair.faults.isQuarantined,
    onBroken: replication.repairOrFail,
  });
  const reads = new LocalReads({ state, watch, integrity: () => ports().repair.faults });
  pacer.observe(() => {
    const { count, sum } = wal.metrics.fsyncSeconds;
    return { syncs: count, syncMs: sum * 1_000, reads: reads.ranges };
  });
  // The WAL may be needed to rebuild a store that is not trusted.
  const isTrusted = (): boolean =>
    !ports().repair.faults.isQuarantined &&
    !state.current.alarmSet.isCorrupt &&
    !snapshots.isInstalling;
  const durable = () => (isTrusted() ? state.current.backend.durable : undefined);
  const isRolledBack = (): boolean => ports().repair.rollback.quarantine !== undefined;
  const core: Core = {
    ...replication,
    cluster,
    releaser,
    snapshots,
    watch,
    reads,
    barrier: new ReadBarrier({ ...replication, cluster, isRolledBack }),
    appliedLog: new AppliedLog(storage, new RangeReader(environment.disk, wal)),
    obsoleteEntries: new ObsoleteEntries({ ...replication, wal, releaser, durable }),
    maintenance: new Maintenance({ ...replication, snapshots, onDamage }),
  };
  return core;

  function later(): Core {
    return core;
  }
}

/** The store and the log report to components that are built on them, which `later` returns. */
function openBase(
  environment: MemberEnvironment,
  { recovered, owner }: MemberInputs,
  ports: () => Ports,
  later: () => Pick<Core, "cluster" | "driver" | "releaser">,
): Base {
  const { clock, timers, settings } = environment;
  const lifecycle = new Lifecycle((error) => {
    later().driver.stop();
    later().cluster.stop();
    if (error !== undefined) ports().files.failed(error);
  });
  const repairOrFail = (error: Error): void => {
    if (!ports().repair.faults.tryRepair(error)) lifecycle.fail(error);
  };
  const state = new StateRef(recovered.local, {
    durable: (point) => {
      later().releaser.durable(point);
      later().driver.storeCaughtUp();
    },
    failed: repairOrFail,
  });
  const storage = openStorage(environment, recovered, state, {
    confState: () => later().cluster.changes.confState,
    onLoaded: () => later().driver.entriesLoaded(),
  });
  return {
    ...environment,
    recovered,
    owner,
    lifecycle,
    state,
    storage,
    repairOrFail,
    scheduler: new Scheduler(clock, timers, settings.memory?.queue),
    incarnation: () => state.current.machine.incarnation ?? recovered.incarnation,
    origin: () => state.current.machine.bootstrap.origin ?? recovered.origin,
  };
}

function openStorage(
  { disk, logger, settings }: MemberEnvironment,
  { wal, log }: MemberInputs["recovered"],
  state: StateRef,
  { confState, onLoaded }: { confState: () => ConfState; onLoaded: () => void },
): RaftStorage {
  const { logCacheBytes, logMemoryBytes, memory } = settings;
  const reader = new RangeReader(disk, wal);
  return new RaftStorage({
    log,
    ...(logCacheBytes === undefined ? {} : { cacheBytesMax: logCacheBytes }),
    ...(logMemoryBytes === undefined ? {} : { memoryBytesMax: logMemoryBytes }),
    memory,
    load: (lo, hi, bytesMax, termOf) => reader.read(lo, hi, bytesMax, termOf),
    // At the applied index. The data that is sent later may be newer.
    snapshotMetadata: () => {
      const { index, term } = state.current.backend.applied;
      if (index === 0) return undefined;
      return { data: Buffer.alloc(0), metadata: { index, term, confState: confState() } };
    },
    onLoaded,
    onLoadFailed: (error) =>
      logger.error("cannot read old WAL entries; followers that need them get a snapshot", {
        error: error.message,
      }),
  });
}

function openReplication(base: Base, ports: () => Ports): Replication {
  const { recovered, owner, settings, clock, lifecycle, state } = base;
  const { tokenId, keptMinorVersion } = owner;
  const peerSide = new PeerSide({ ...base, tokenId, keptMinorVersion });
  const network = owner.openNetwork(peerSide);
  const driver = new Driver({
    ...base,
    network,
    log: recovered.wal,
    hardState: recovered.log.hardState,
    electionTicks: electionTicksOf(settings),
    preVote: settings.preVote,
    memory: settings.memory,
  });
  const proposer: Proposer = new Proposer({
    ...base,
    driver,
    wallMs: clock.wallMs(),
    requestBytesMax: settings.requestBytesMax,
    memoryRefusalOf: (bytes) => ports().memory?.refusalOf(bytes),
    hasClusterVersion: () => state.current.machine.clusterVersion !== undefined,
    onQuotaExceeded: (quotaBytes, inUseBytes) => alarms.noSpace(quotaBytes, inUseBytes),
  });
  const forwarder = new LeaderForwarder({
    ...base,
    nowMs: () => clock.monotonicMs(),
    timeoutMs: requestTimeoutMsOf(settings),
    leader: () => driver.leader,
    isStopped: () => lifecycle.isStopped,
  });
  const parts = { ...base, peerSide, network, driver, proposer, forwarder };
  const negotiation = new Negotiation({
    ...parts,
    onUnsupported: (error) => lifecycle.fail(error),
  });
  const alarms = new AlarmRaiser(parts);
  return { ...parts, negotiation, alarms };
}

function openCluster(parts: Replication, ports: () => Ports): ClusterService {
  const { recovered, owner, lifecycle, driver } = parts;
  return new ClusterService({
    ...parts,
    confState: recovered.log.confState,
    survey: owner.discovery?.survey,
    areKnownToDiffer: (ids) => ports().repair.digests.areKnownToDiffer(ids),
    mayVote: () => ports().repair.filter.mayVote(),
    preferredSuccessor: () => ports().leaderChoice.successor(),
    onRemoved: () => {
      // A rolled-back member's old ID is removed as part of its replacement, so it must not exit.
      if (ports().repair.rollback.quarantine !== undefined) return;
      // No peer replicates to this member any more, so waiting requests could only time out.
      lifecycle.beginClose();
      driver.refuseAll();
      owner.onRemoved();
    },
  });
}

function openReleaser(parts: Replication, cluster: ClusterService): LogReleaser {
  const { recovered, driver, network } = parts;
  return new LogReleaser({
    ...parts,
    wal: recovered.wal,
    snapshotIndex: recovered.snapshotIndex,
    confState: () => cluster.changes.confState,
    matchOf: (id) =>
      driver.isLeader && network.connectedSinceMs(id) !== undefined
        ? driver.progressOf(id)?.match
        : undefined,
    onFatal: parts.repairOrFail,
  });
}
