/**
 * A running member: the `Member` interface over its components (parts.ts), their timers, and the
 * order in which they start and stop. startup/open-member.ts creates one.
 */
import type { Finding } from "#runbook";
import type { ApplyResponse, DowngradeInfo } from "#apply";
import type { Caller } from "#auth";
import type { AppliedPoint } from "#backend";
import { type EtcdError, errors } from "#errors";
import type { MaintenancePacer, Requester, Scheduler } from "#scheduler";
import type { RepairEventRow } from "#integrity";
import type { LogProgress, Timer } from "#io";
import { NONE } from "#raft";
import type { AlarmMember, MemberAttributes, RaftOperation, StateDigest } from "#wire";
import { type FleetAccess, fleetAccessOf } from "./features/fleet/feature.ts";
import { CLOSE_WAIT_MS, TICK_INTERVAL_MS } from "./core/common/limits.ts";
import type { AppliedLog } from "./core/log/applied-log.ts";
import { collectMetrics } from "./core/metrics.ts";
import type { MemberParts } from "./core/core.ts";
import type { Proposal } from "./core/replication/proposals.ts";
import { requestTimeoutMsOf } from "./core/common/settings.ts";
import type { ChangeObserver } from "./core/common/change-observer.ts";
import type { ApplyTimer } from "./core/entry-applier.ts";
import { publish } from "./core/cluster/publish.ts";
import type { Maintenance } from "./core/snapshot/maintenance.ts";
import type {
  ClusterMember,
  Member,
  MemberAuth,
  MemberCluster,
  MemberFinding,
  MemberFeatures,
  MemberKv,
  MemberLeases,
  MemberMemory,
  MemberMetrics,
  MemberPriorities,
  MemberQuotas,
  MemberStatus,
  Waiter,
} from "./core/common/types.ts";
import { inStage } from "./core/common/waiter.ts";

export class RaftMember implements Member {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly auth: MemberAuth;
  readonly quotas: MemberQuotas;
  readonly priorities: MemberPriorities;
  readonly features: MemberFeatures;
  readonly name: string;
  readonly kv: MemberKv;
  readonly leases: MemberLeases;
  readonly cluster: MemberCluster;
  readonly maintenance: Maintenance;
  readonly appliedLog: AppliedLog;
  readonly fleet: FleetAccess;
  /** Resolves when the cluster has applied this member's attributes; false if it stopped first. */
  readonly published: Promise<boolean>;
  /** Public for tests and the simulator, which inject faults into single components. */
  readonly parts: MemberParts;
  readonly #attributes: MemberAttributes;
  readonly #timers: Timer[];
  #isPublished = false;
  #closing: Promise<void> | undefined;

  /** Connects to the peers and starts Raft. */
  constructor(parts: MemberParts, attributes: MemberAttributes) {
    const { environment, cluster, driver, proposer, snapshots } = parts;
    const { id, clusterId, timers, settings } = environment;
    this.parts = parts;
    this.id = id;
    this.name = attributes.name;
    this.clusterId = clusterId;
    this.auth = parts.auth;
    this.quotas = parts.quotas;
    this.priorities = parts.priorities;
    this.features = parts.features;
    this.#attributes = attributes;
    this.kv = parts.reads;
    this.leases = parts.leases;
    this.cluster = cluster;
    this.maintenance = parts.maintenance;
    this.appliedLog = parts.appliedLog;
    this.fleet = fleetAccessOf(parts);
    cluster.connect(parts.recovered.knownPeers);
    const tickMs = TICK_INTERVAL_MS / (settings.heartbeatMs < TICK_INTERVAL_MS ? 2 : 1);
    this.#timers = [
      timers.every(settings.heartbeatMs, () => this.#onHeartbeat()),
      timers.every(tickMs, () => this.#onTick()),
    ];
    parts.features.reloadRecord();
    parts.rollback.start();
    driver.wake();
    cluster.elections.campaignIfAlone();
    const { tokenId } = parts;
    this.published = publish({ ...environment, attributes, tokenId, proposer, snapshots });
    void this.published.then((isPublished) => (this.#isPublished = isPublished));
  }

  /* Status */

  get raftTerm(): number {
    return this.parts.driver.term;
  }

  get leader(): bigint {
    return this.parts.lifecycle.hasFailed ? NONE : this.parts.driver.leader;
  }

  get isLearner(): boolean {
    return this.parts.driver.progressOf(this.id)?.isLearner ?? false;
  }

  get isQuarantined(): boolean {
    return this.parts.repair.isQuarantined;
  }

  get rollbackEvidence(): string | undefined {
    return this.parts.rollback.quarantine;
  }

  get currentRevision(): number {
    return this.parts.state.current.store.currentRevision;
  }

  get clusterVersion(): string | undefined {
    return this.parts.state.current.machine.clusterVersion;
  }

  get incarnation(): string | undefined {
    return this.parts.state.current.machine.incarnation;
  }

  get downgrade(): DowngradeInfo {
    return this.parts.state.current.machine.downgrade;
  }

  /** The applied index and the revision, read at the same moment. */
  get position(): { readonly applied: AppliedPoint; readonly revision: number } {
    return { applied: this.parts.state.current.backend.applied, revision: this.currentRevision };
  }

  status(): MemberStatus {
    const { driver, state } = this.parts;
    const size = state.current.backend.sizeBytes();
    return {
      leader: this.leader,
      raftTerm: this.raftTerm,
      raftVote: driver.vote,
      raftRole: this.parts.lifecycle.hasFailed ? "follower" : driver.role,
      raftIndex: driver.committed,
      raftAppliedIndex: driver.applied,
      isLearner: this.isLearner,
      dbSizeBytes: size.total,
      dbSizeInUseBytes: size.inUse,
      quotaBytes: state.current.quota.limitBytes,
    };
  }

  get v2(): Member["v2"] {
    return this.parts.state.current.machine.v2;
  }

  isRemovedMember(id: bigint): boolean {
    return this.parts.state.current.machine.isRemovedMember(id);
  }

  members(): readonly ClusterMember[] {
    return this.parts.state.current.machine.members();
  }

  alarms(): readonly AlarmMember[] {
    return this.parts.state.current.alarmSet.list();
  }

  onLeaderChange(run: (leader: bigint) => void): () => void {
    return this.parts.cluster.leadership.onChange(run);
  }

  get metrics(): MemberMetrics {
    return collectMetrics(this.parts);
  }

  findings(): readonly MemberFinding[] {
    return this.parts.diagnosis.findings();
  }

  /** Why leader priorities do not move leadership. Unlike `findings`, these concern no probe. */
  priorityFindings(): Finding[] {
    return this.parts.priorityTransfers.findings();
  }

  get repairEvents(): readonly RepairEventRow[] {
    return this.parts.recovered.eventLog.rows;
  }

  get stateDigest(): StateDigest | undefined {
    const { chain } = this.parts.state.current;
    return chain.isKnown ? chain.current : undefined;
  }

  /* Requests */

  get maintenancePacer(): MaintenancePacer {
    return this.parts.recovered.maintenancePacer;
  }

  get memory(): MemberMemory | undefined {
    return this.parts.memory;
  }

  get scheduler(): Scheduler {
    return this.parts.scheduler;
  }

  propose(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    caller?: Caller,
    requester?: Requester,
  ): void {
    if (this.isQuarantined) return waiter.refused(errors.Corrupt);
    requester?.trace?.enter("queue");
    this.parts.proposer.propose(operation, waiter, caller, requester);
  }

  readIndex(waiter: Waiter<void>, requester?: Requester): void {
    const trace = requester?.trace;
    const traced = trace === undefined ? waiter : inStage(trace, "read_index", waiter);
    this.parts.barrier.readIndex(traced, false, requester);
  }

  probe(waiter: Waiter<void>): void {
    // Until its attributes are published, the member is replaying its log or catching up, so a
    // probe waits like a normal read.
    this.parts.barrier.readIndex(waiter, this.#isPublished);
  }

  reportCorruption(error: Error): void {
    // A read of a store that was just replaced may hit the corruption that caused the replacement.
    // Corruption in the new store is found again by the next read or by the scrubber.
    if (!this.parts.snapshots.isOldStoreRead) this.parts.repair.report(error);
  }

  /** Calls `listener` after each applied batch, so that its responses leave in one write. */
  onBatchApplied(listener: () => void): void {
    this.parts.applier.onBatchApplied(listener);
  }

  timeApplies(timer: ApplyTimer): void {
    this.parts.applier.timer = timer;
  }

  observeLog(progress: LogProgress): void {
    this.parts.driver.logProgress = progress;
  }

  observeChanges(observer: ChangeObserver): void {
    const { proposer, applier, cluster, state } = this.parts;
    for (const part of [proposer, applier, cluster]) part.observer = observer;
    state.onReplaced(() => observer.storeReplaced());
  }

  /* Timers */

  #onHeartbeat(): void {
    const { stalls, driver, cluster } = this.parts;
    stalls.ticked();
    driver.tick();
    cluster.elections.tick();
  }

  #onTick(): void {
    const { environment, driver, cluster, repair, rollback, watch, reads } = this.parts;
    const nowMs = environment.clock.monotonicMs();
    const deadlineMs = nowMs - requestTimeoutMsOf(environment.settings);
    driver.nowMs = nowMs;
    driver.proposals.expire(deadlineMs, (proposal) => this.#timedOut(proposal));
    driver.expireChanges(deadlineMs);
    driver.reads.tick(nowMs, deadlineMs, (atMs) => cluster.leadership.timeoutError(atMs));
    cluster.tick(nowMs, deadlineMs);
    this.parts.memory?.tick();
    repair.tick(nowMs);
    rollback.tick(nowMs);
    this.parts.incarnations.tick(nowMs);
    this.parts.diagnosis.tick(nowMs);
    watch.hub.tick(nowMs);
    reads.tick(nowMs);
    this.parts.scheduler.tick(nowMs);
    this.parts.auth.tick(nowMs);
    this.parts.quotas.tick();
    this.parts.obsoleteEntries.tick(nowMs);
    if (this.#isPublished) this.parts.features.tick(nowMs, this.#attributes);
    if (this.#isPublished) this.parts.priorities.tick(nowMs);
    this.parts.priorityTransfers.tick();
    if (driver.reads.isBusy) driver.wake();
  }

  #timedOut({ atMs, isLeaders, term }: Proposal): EtcdError {
    this.parts.proposer.failed += 1;
    // leader-leases.ts takes TooManyRequests to mean that the proposal never reached the log.
    if (isLeaders && term === 0) return errors.TooManyRequests;
    // No leader received the proposal. etcd's clients take this code to mean that a retry is safe.
    if (term === 0) return errors.DeadlineExceeded;
    return this.parts.cluster.leadership.timeoutError(atMs);
  }

  /* Shutdown */

  /** If this member leads, transfers the leadership to the best follower. */
  tryTransferLeadership(): Promise<void> {
    return this.parts.cluster.tryTransferLeadership();
  }

  /** Transfers leadership, completes pending requests, flushes the store and closes all files. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { parts } = this;
    const { lifecycle, cluster } = parts;
    if (!lifecycle.hasFailed && !cluster.isRemoved) await this.tryTransferLeadership();
    lifecycle.beginClose();
    parts.incarnations.close();
    parts.leases.close();
    cluster.versions.close();
    parts.autoCompactor.close();
    // Nothing that a rolled-back member has proposed can complete.
    if (!lifecycle.hasFailed && parts.rollback.quarantine === undefined) await this.#drain();
    for (const timer of this.#timers) timer.cancel();
    cluster.stop();
    parts.driver.stop();
    await parts.rollback.close();
    await parts.network.close();
    await parts.snapshots.close();
    await parts.repair.close();
    await parts.releaser.close();
    await parts.state.current.close(lifecycle.hasFailed);
    if (!lifecycle.hasFailed) await parts.obsoleteEntries.finish();
    await parts.recovered.wal.close();
  }

  /** Waits for pending proposals and reads, at most `CLOSE_WAIT_MS`. */
  #drain(): Promise<void> {
    const { environment, driver } = this.parts;
    return new Promise((resolve) => {
      const timer = environment.timers.after(CLOSE_WAIT_MS, resolve);
      void driver.idle().then(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
