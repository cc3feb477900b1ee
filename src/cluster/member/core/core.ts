/**
 * Builds a member's components, each after those it calls.
 *
 * A component receives the narrowest interface that it needs and never this object. Calls in the
 * other direction are events: the callbacks below, and `attach` on the driver and the peer handler,
 * which are built first because everything else sends through them.
 */
import { GRPC_OVERHEAD_BYTES, parentOf, withinBudget } from "#base";
import { formatId, writePeers } from "#datadir";
import { IncarnationFilter } from "#integrity";
import type { ClusterOrigin, PeerNetwork } from "#io";
import { Scheduler } from "#scheduler";
import type { Evidence } from "#raft";
import { RangeReader } from "#wal";
import type { Message, Snapshot } from "#wire";
import { AuthService } from "../features/auth/auth-service.ts";
import { ClusterService } from "./cluster/cluster-service.ts";
import { Features } from "./cluster/features.ts";
import { EntryApplier } from "./entry-applier.ts";
import { LeaseService } from "../features/leases/lease-service.ts";
import { StallDetector } from "../features/leases/stall-detector.ts";
import { Lifecycle } from "./common/lifecycle.ts";
import { OVERLAY_BYTES_MAX } from "./common/limits.ts";
import { AppliedLog } from "./log/applied-log.ts";
import { LogReleaser } from "./log/log-releaser.ts";
import { ObsoleteEntries } from "./log/obsolete-entries.ts";
import { RaftStorage } from "./log/raft-storage.ts";
import { MemoryGuard } from "../features/memory/memory-guard.ts";
import { PeerSide } from "./peer-side.ts";
import { Priorities } from "../features/priority/priorities.ts";
import { PriorityTransfers } from "../features/priority/priority-transfers.ts";
import { FeatureFence } from "./cluster/feature-fence.ts";
import { QuotaService } from "../features/quotas/quota-service.ts";
import { MemberRepair } from "../features/repair/member-repair.ts";
import { Replacements } from "../features/repair/replacements.ts";
import { RollbackRecovery } from "../features/repair/rollback-recovery.ts";
import { StateRepair } from "../features/repair/state-repair.ts";
import { answerCovered } from "./replication/covered-proposals.ts";
import { Driver } from "./replication/driver.ts";
import { LeaderForwarder } from "./replication/leader-forwarder.ts";
import { Proposer } from "./replication/proposer.ts";
import { ReadBarrier } from "./replication/read-barrier.ts";
import { electionTicksOf, requestTimeoutMsOf } from "./common/settings.ts";
import { Snapshots } from "./snapshot/snapshots.ts";
import { AlarmRaiser } from "./cluster/alarm-raiser.ts";
import { AutoCompactor, proposeAutoCompaction } from "../features/compaction/auto-compactor.ts";
import { LocalReads } from "./reads/local-reads.ts";
import { Maintenance } from "./snapshot/maintenance.ts";
import { StateRef } from "./store/state-ref.ts";
import { WatchPump } from "./reads/watch-pump.ts";
import { IncarnationMonitor } from "../features/repair/incarnation-monitor.ts";
import { SelfDiagnosis } from "../features/repair/self-diagnosis.ts";
import type { MemberEnvironment, MemberOwner, RecoveredMember } from "./inputs.ts";

export class MemberParts {
  readonly lifecycle: Lifecycle;
  readonly state: StateRef;
  readonly storage: RaftStorage;
  readonly appliedLog: AppliedLog;
  readonly network: PeerNetwork;
  readonly driver: Driver;
  readonly scheduler: Scheduler;
  readonly memory: MemoryGuard | undefined;
  readonly proposer: Proposer;
  readonly features: Features;
  readonly alarms: AlarmRaiser;
  readonly cluster: ClusterService;
  readonly priorities: Priorities;
  readonly priorityTransfers: PriorityTransfers;
  readonly releaser: LogReleaser;
  readonly obsoleteEntries: ObsoleteEntries;
  readonly rollback: RollbackRecovery;
  readonly incarnations: IncarnationMonitor;
  readonly diagnosis: SelfDiagnosis;
  readonly barrier: ReadBarrier;
  readonly stateRepair: StateRepair;
  readonly repair: MemberRepair;
  readonly snapshots: Snapshots;
  readonly maintenance: Maintenance;
  readonly watch: WatchPump;
  readonly reads: LocalReads;
  readonly auth: AuthService;
  readonly quotas: QuotaService;
  readonly applier: EntryApplier;
  readonly stalls: StallDetector;
  readonly leases: LeaseService;
  readonly autoCompactor: AutoCompactor;
  readonly environment: MemberEnvironment;
  readonly recovered: RecoveredMember;
  readonly #owner: MemberOwner;
  readonly #filter: IncarnationFilter;
  readonly incarnation = (): string | undefined =>
    this.state.current.machine.incarnation ?? this.recovered.incarnation;
  readonly #origin = (): ClusterOrigin | undefined =>
    this.state.current.machine.bootstrap.origin ?? this.recovered.origin;
  readonly tokenId: string | undefined;

  constructor(environment: MemberEnvironment, recovered: RecoveredMember, owner: MemberOwner) {
    this.environment = environment;
    this.recovered = recovered;
    this.#owner = owner;
    this.tokenId = owner.tokenId;
    this.lifecycle = new Lifecycle((error) => this.#stopAfterFailure(error));
    this.state = new StateRef(recovered.local, {
      durable: (point) => {
        this.releaser.durable(point);
        this.driver.storeCaughtUp();
      },
      failed: (error) => this.#repairOrFail(error),
    });
    const { state, incarnation } = this;

    this.storage = this.#newStorage();
    const logFiles = new RangeReader(environment.disk, recovered.wal);
    this.appliedLog = new AppliedLog(this.storage, logFiles);
    const filter = new IncarnationFilter({ own: incarnation, unapplied: recovered.log.entries });
    this.#filter = filter;
    const { tokenId, keptMinorVersion } = owner;
    const reported = { origin: this.#origin, tokenId, keptMinorVersion };
    const peerSide = new PeerSide({ ...environment, ...reported, incarnation, filter, state });
    this.network = owner.openNetwork(peerSide);
    this.scheduler = this.#newScheduler();
    this.memory = this.#newMemoryGuard();
    this.driver = this.#newDriver();
    this.proposer = this.#newProposer();
    const { driver, proposer, lifecycle } = this;
    this.features = this.#newFeatures();
    this.alarms = new AlarmRaiser({ ...environment, state, proposer });
    const forwarder = this.#newForwarder();
    this.cluster = this.#newCluster(forwarder);
    this.priorities = this.#newPriorities();
    this.priorityTransfers = this.#newPriorityTransfers();
    this.releaser = this.#newReleaser();
    this.obsoleteEntries = this.#newObsoleteEntries();
    this.rollback = this.#newRollbackRecovery();
    const { cluster, rollback } = this;
    this.barrier = new ReadBarrier({ ...environment, lifecycle, state, driver, cluster, rollback });

    this.stateRepair = this.#newStateRepair();
    this.repair = this.#newRepair();
    this.incarnations = this.#newIncarnationMonitor();
    const { incarnations, stateRepair } = this;
    const diagnosed = { name: owner.name, state, filter, incarnations, rollback, stateRepair };
    this.diagnosis = new SelfDiagnosis({ ...environment, ...diagnosed });
    this.snapshots = this.#newSnapshots();
    this.maintenance = this.#newMaintenance();

    this.watch = this.#newWatchPump();
    this.reads = new LocalReads({ state, integrity: this.repair, watch: this.watch });
    this.#observeClients();
    this.auth = this.#newAuth();
    this.quotas = this.#newQuotas();
    this.applier = this.#newApplier();
    this.stalls = this.#newStallDetector();
    this.leases = this.#newLeaseService(forwarder);
    this.autoCompactor = this.#newAutoCompactor();

    const { snapshots, leases } = this;
    peerSide.attach({
      incarnations,
      driver,
      snapshots,
      cluster,
      leases,
      rollback,
      replacements: this.#newReplacements(),
    });
    this.#attachDriver();
    this.#followStateReplacements();
  }

  /* Log and replication */

  #newStorage(): RaftStorage {
    const { disk, logger, settings } = this.environment;
    const { logCacheBytes, logMemoryBytes, memory } = settings;
    const reader = new RangeReader(disk, this.recovered.wal);
    return new RaftStorage({
      log: this.recovered.log,
      ...(logCacheBytes === undefined ? {} : { cacheBytesMax: logCacheBytes }),
      ...(logMemoryBytes === undefined ? {} : { memoryBytesMax: logMemoryBytes }),
      memory,
      load: (lo, hi, bytesMax, termOf) => reader.read(lo, hi, bytesMax, termOf),
      snapshotMetadata: () => this.#snapshotMetadata(),
      onLoaded: () => this.driver.entriesLoaded(),
      onLoadFailed: (error) =>
        logger.error("cannot read old WAL entries; followers that need them get a snapshot", {
          error: error.message,
        }),
    });
  }

  /** Snapshot metadata at the applied index. The data that is sent later may be newer. */
  #snapshotMetadata(): Snapshot | undefined {
    const { index, term } = this.state.current.backend.applied;
    if (index === 0) return undefined;
    const { confState } = this.cluster.changes;
    return { data: Buffer.alloc(0), metadata: { index, term, confState } };
  }

  #newDriver(): Driver {
    const { id, clock, timers, entropy, settings } = this.environment;
    return new Driver({
      id,
      log: this.recovered.wal,
      storage: this.storage,
      hardState: this.recovered.log.hardState,
      network: this.network,
      timers,
      entropy,
      clock,
      scheduler: this.scheduler,
      electionTicks: electionTicksOf(settings),
      preVote: settings.preVote,
      memory: settings.memory,
    });
  }

  #attachDriver(): void {
    const { state, stateRepair, snapshots, watch, reads } = this;
    const { detector } = this.rollback;
    const { features, storage, driver } = this;
    const fence = new FeatureFence({ ...this.environment, state, features, storage, driver });
    const budgetBytes = this.environment.settings.memory?.overlay;
    const overlayBytesMax = withinBudget(OVERLAY_BYTES_MAX, budgetBytes);
    driver.attach({
      applier: this.applier,
      isHeldBack: () => state.current.backend.overlayBytes > overlayBytesMax,
      isApplyHeld: () => stateRepair.isApplyHeld,
      isRead: () => watch.hub.hasWatchers || reads.isRecent,
      disconnected: () => this.priorityTransfers.disconnected,
      digests: stateRepair.consistency,
      filter: {
        get mayCampaign() {
          return detector.mayCampaign;
        },
        takes: (message) => detector.takes(message),
        sends: (message) => fence.allows(message) && detector.sends(this.#withClaim(message)),
      },
      events: {
        leadershipChanged: () => this.#leadershipChanged(),
        evidence: (evidence) => this.#invariantViolated(evidence),
        followerAnswered: (message) => {
          stateRepair.consistency.reported(message.from, message.digest);
          this.priorityTransfers.answered(message);
        },
        sendSnapshot: (message) => {
          if (fence.allows(message)) snapshots.send(message);
        },
        installSnapshot: (snapshot) => snapshots.install(snapshot),
        damaged: (error) => {
          state.current.abandon();
          return this.repair.tryRepair(error);
        },
        broken: (error) => this.lifecycle.fail(error),
      },
    });
  }

  #newScheduler(): Scheduler {
    const { clock, timers, settings } = this.environment;
    return new Scheduler(clock, timers, settings.memory?.queue);
  }

  #newMemoryGuard(): MemoryGuard | undefined {
    const { id, settings } = this.environment;
    const { memory: budgets } = settings;
    const { processMemory } = this.#owner;
    if (budgets === undefined || processMemory === undefined) return undefined;
    return new MemoryGuard({
      ...this.environment,
      budgets,
      processMemory,
      stateBytes: () => this.state.current.stateBytes,
      runningCompaction: () => {
        const { store } = this.state.current;
        return store.isCompacting ? store.compactRevision : undefined;
      },
      onStateFull: (stateBytes) => {
        // The cluster does not depend on a learner, so one that is too small must not stop it.
        if (this.cluster.voters.includes(id)) this.alarms.noMemory(budgets.state, stateBytes);
      },
    });
  }

  #newProposer(): Proposer {
    const { id, clock, timers, settings } = this.environment;
    return new Proposer({
      id,
      wallMs: clock.wallMs(),
      requestBytesMax: settings.requestBytesMax,
      state: this.state,
      driver: this.driver,
      lifecycle: this.lifecycle,
      memory: this.memory,
      clock,
      timers,
      hasClusterVersion: () => this.state.current.machine.clusterVersion !== undefined,
      hasOldRelease: () => this.features.hasOldRelease,
      onQuotaExceeded: (quotaBytes, inUseBytes) => this.alarms.noSpace(quotaBytes, inUseBytes),
    });
  }

  #newForwarder(): LeaderForwarder {
    const { id, clock, timers, settings } = this.environment;
    return new LeaderForwarder({
      id,
      timers,
      nowMs: () => clock.monotonicMs(),
      timeoutMs: requestTimeoutMsOf(settings),
      leader: () => this.driver.leader,
      isStopped: () => this.lifecycle.isStopped,
    });
  }

  #newReleaser(): LogReleaser {
    const { settings, timers, logger } = this.environment;
    const { wal, snapshotIndex } = this.recovered;
    const { storage, cluster } = this;
    return new LogReleaser({
      wal,
      storage,
      settings,
      timers,
      logger,
      snapshotIndex,
      confState: () => cluster.changes.confState,
      matchOf: (id) =>
        this.driver.isLeader && this.network.connectedSinceMs(id) !== undefined
          ? this.driver.progressOf(id)?.match
          : undefined,
      onFatal: (error) => this.#repairOrFail(error),
    });
  }

  #newObsoleteEntries(): ObsoleteEntries {
    const { state, releaser, features } = this;
    // The WAL may be needed to rebuild a store that is not trusted.
    const isTrusted = (): boolean =>
      !this.repair.isQuarantined &&
      !state.current.alarmSet.isCorrupt &&
      !this.snapshots.isInstalling;
    const durable = () => (isTrusted() ? state.current.backend.durable : undefined);
    const { wal } = this.recovered;
    return new ObsoleteEntries({ ...this.environment, wal, releaser, features, durable });
  }

  #newApplier(): EntryApplier {
    const { state, driver, storage, cluster, proposer, repair, watch, auth } = this;
    const { consistency } = this.stateRepair;
    const parts = { state, driver, storage, cluster, proposer, consistency, repair, watch, auth };
    return new EntryApplier({
      ...this.environment,
      alarms: this.alarms,
      ...parts,
      features: this.features,
    });
  }

  /* Membership and leadership */

  #newCluster(forwarder: LeaderForwarder): ClusterService {
    const { state, driver, network, proposer } = this;
    return new ClusterService({
      ...this.environment,
      state,
      driver,
      network,
      forwarder,
      proposer,
      confState: this.recovered.log.confState,
      survey: this.#owner.discovery?.survey,
      areKnownToDiffer: (ids) => this.stateRepair.consistency.areKnownToDiffer(ids),
      mayVote: () => this.rollback.detector.mayVote,
      preferredSuccessor: () => this.priorityTransfers.successor(),
      onRemoved: () => this.#removed(),
    });
  }

  #newPriorities(): Priorities {
    const { state, driver, proposer, features } = this;
    return new Priorities({ ...this.environment, state, driver, proposer, features });
  }

  #newPriorityTransfers(): PriorityTransfers {
    const { state, driver, network, cluster, priorities } = this;
    const parts = { state, driver, network, cluster, priorities };
    return new PriorityTransfers({
      ...this.environment,
      ...parts,
      areKnownToDiffer: (ids) => this.stateRepair.consistency.areKnownToDiffer(ids),
    });
  }

  #newQuotas(): QuotaService {
    const { state, driver, proposer, features } = this;
    return new QuotaService({ ...this.environment, state, driver, proposer, features });
  }

  #newFeatures(): Features {
    const { state, driver, network, proposer } = this;
    const onUnsupported = (error: Error): void => this.lifecycle.fail(error);
    return new Features({ ...this.environment, state, driver, network, proposer, onUnsupported });
  }

  #leadershipChanged(): void {
    const { lessor } = this.state.current;
    if (!this.driver.isLeader && lessor.isPrimary) lessor.demote();
    this.priorityTransfers.leaderChanged();
    this.cluster.leaderChanged();
  }

  #removed(): void {
    // A rolled-back member's old ID is removed as part of its replacement, so it must not exit.
    if (this.rollback.quarantine !== undefined) return;
    // No peer replicates to this member any more, so waiting requests could only time out.
    this.lifecycle.beginClose();
    this.driver.refuseAll();
    this.#owner.onRemoved();
  }

  /* Corruption, disk rollback and snapshots */

  #newRollbackRecovery(): RollbackRecovery {
    const { boot, knownPeers, eventLog } = this.recovered;
    const { state, driver, cluster, proposer } = this;
    const network: Pick<PeerNetwork, "mayRespond" | "releaseOf" | "replace" | "send"> = {
      releaseOf: (id) => this.network.releaseOf(id),
      mayRespond: (id) => this.network.mayRespond?.(id) ?? false,
      send: (message) => this.network.send(this.#withClaim(message)),
      ...(this.network.replace && { replace: this.network.replace.bind(this.network) }),
    };
    const { onReplaced } = this.#owner;
    const onRemoved = (): void => this.incarnations.checkRemoval(this.#owner.onRemoved);
    const parts = { state, driver, cluster, network, proposer, onReplaced, onRemoved };
    return new RollbackRecovery({ ...this.environment, ...parts, boot, knownPeers, eventLog });
  }

  #withClaim(message: Message): Message {
    this.#filter.sends(message);
    return message;
  }

  #newIncarnationMonitor(): IncarnationMonitor {
    const { name, discovery, onReplaced } = this.#owner;
    const { state, driver, incarnation: own } = this;
    const parts = { name, discovery, onReplaced, state, driver, own, filter: this.#filter };
    const dataDirectory = this.recovered.paths.root;
    const isBeingReplaced = (): boolean => this.rollback.isBeingReplaced;
    return new IncarnationMonitor({
      ...this.environment,
      ...parts,
      origin: this.#origin,
      tokenId: this.tokenId,
      storage: this.storage,
      dataDirectory,
      isBeingReplaced,
    });
  }

  #invariantViolated(evidence: Evidence): void {
    const { kind, from, ...rest } = evidence;
    this.environment.logger.error(
      "raft invariant violated by peer message; possible log loss or disk rollback",
      { kind, from: formatId(from), ...rest },
    );
    this.rollback.evidence(evidence);
  }

  #newReplacements(): Replacements {
    const { state, driver, network, proposer, barrier } = this;
    const { changes } = this.cluster;
    const { detector } = this.rollback;
    const parts = { state, driver, network, changes, proposer, barrier, detector };
    return new Replacements({ ...this.environment, ...parts });
  }

  #newStateRepair(): StateRepair {
    const { state, driver, cluster, alarms, appliedLog } = this;
    const { paths, eventLog, storeLoss } = this.recovered;
    return new StateRepair({
      ...this.environment,
      state,
      driver,
      cluster,
      alarms,
      appliedLog,
      eventLog,
      directory: parentOf(paths.store),
      damage: storeLoss,
      isInstalling: () => this.snapshots.isInstalling,
      resync: (id) => this.snapshots.resync(id),
    });
  }

  #newRepair(): MemberRepair {
    const { id, clusterId, disk } = this.environment;
    const { paths, wal, eventLog } = this.recovered;
    const { state, driver, cluster, network, proposer, alarms, releaser } = this;
    return new MemberRepair({
      ...this.environment,
      state,
      driver,
      cluster,
      network,
      proposer,
      alarms,
      releaser,
      pacer: this.recovered.maintenancePacer,
      stateRepair: this.stateRepair,
      rollback: this.rollback,
      memory: this.memory,
      wal,
      eventLog,
      diskPaths: [paths.wal, paths.store],
      savePeers: (members) =>
        writePeers(disk, paths, {
          clusterId,
          id,
          members,
          incarnation: this.incarnation(),
          origin: this.#origin(),
        }),
      onFatal: (error) => this.#repairOrFail(error),
    });
  }

  #newSnapshots(): Snapshots {
    const { paths, wal, inbox } = this.recovered;
    const { openBackend, openStore } = this.#owner;
    const { state, driver, network, storage } = this;
    return new Snapshots({
      ...this.environment,
      state,
      driver,
      network,
      storage,
      changes: this.cluster.changes,
      logHold: this.releaser,
      pacer: this.recovered.maintenancePacer,
      integrity: this.stateRepair,
      onDamage: (error) => this.repair.report(error),
      paths,
      wal,
      inbox,
      openBackend,
      openStore,
    });
  }

  #newMaintenance(): Maintenance {
    const { environment, state, snapshots, repair } = this;
    const onDamage = (error: Error): void => repair.report(error);
    return new Maintenance({ ...environment, state, snapshots, onDamage });
  }

  #observeClients(): void {
    const { maintenancePacer, wal } = this.recovered;
    maintenancePacer.observe(() => {
      const { count, sum } = wal.metrics.fsyncSeconds;
      return { syncs: count, syncMs: sum * 1_000, reads: this.reads.ranges };
    });
  }

  /** Tells components of a replaced store: membership first, and watches before applies resume. */
  #followStateReplacements(): void {
    const { timers, settings } = this.environment;
    const { driver } = this;
    this.state.onReplaced(({ previous, confState }) => {
      this.cluster.restored(confState, previous.machine.members());
      driver.reads.appliedTo(driver.applied);
      answerCovered(driver, timers, settings.heartbeatMs + 2 * driver.roundTrips.requestMs);
      this.features.reloadRecord();
      this.watch.hub.storeReplaced();
      this.stateRepair.storeReplaced();
      this.repair.recheckSpaceAlarm();
      this.proposer.releaseHeld();
    });
  }

  #repairOrFail(error: Error): void {
    if (!this.repair.tryRepair(error)) this.lifecycle.fail(error);
  }

  #stopAfterFailure(error: Error): void {
    this.driver.stop();
    this.cluster.stop();
    this.#owner.onFatal(error);
  }

  /* Authentication, watches, leases and compaction */

  #newAuth(): AuthService {
    const { state, driver, proposer, barrier, features } = this;
    const parts = { state, driver, proposer, barrier, features };
    return new AuthService({ ...this.environment, ...parts, auth: this.#owner.auth });
  }

  #newWatchPump(): WatchPump {
    const { clock, entropy, settings } = this.environment;
    return new WatchPump({
      state: this.state,
      clock,
      scheduler: this.scheduler,
      entropy,
      progressIntervalMs: this.#owner.progressIntervalMs,
      fragmentBytesMax: settings.requestBytesMax + GRPC_OVERHEAD_BYTES,
      budgetBytes: settings.memory?.cache,
      isPaused: () => this.repair.isQuarantined,
      onBroken: (error) => this.#repairOrFail(error),
    });
  }

  #newStallDetector(): StallDetector {
    const { clock, settings } = this.environment;
    return new StallDetector({
      clock,
      heartbeatMs: settings.heartbeatMs,
      isLeader: () => this.driver.isLeader,
      readIndex: (waiter) => this.barrier.readIndex(waiter),
    });
  }

  #newLeaseService(forwarder: LeaderForwarder): LeaseService {
    const { settings, clock, timers, entropy } = this.environment;
    const { state, barrier, stalls, proposer, network } = this;
    const { electionTimeoutMs } = settings;
    const parts = { state, barrier, stalls, proposer, forwarder, network };
    return new LeaseService({ ...parts, electionTimeoutMs, clock, timers, entropy });
  }

  #newAutoCompactor(): AutoCompactor {
    const { clock, timers, settings, logger } = this.environment;
    const { state, driver, proposer } = this;
    return new AutoCompactor({
      retention: settings.retention,
      clock,
      timers,
      currentRevision: () => state.current.store.currentRevision,
      compactRevision: () => state.current.store.compactRevision,
      compact: (revision) => {
        if (driver.isLeader) proposeAutoCompaction(revision, proposer, logger);
      },
    });
  }
}
