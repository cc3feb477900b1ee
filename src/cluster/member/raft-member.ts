/** A running member: the `Member` interface over its core and features. startup/ opens one. */
import { readAncestors } from "#datadir";
import type { ApplyResponse, DowngradeInfo, Machine } from "#apply";
import type { Caller } from "#auth";
import type { AppliedPoint } from "#backend";
import { errors } from "#errors";
import type { RepairEventRow } from "#integrity";
import type { LogProgress } from "#io";
import type { MetricSource } from "#prometheus";
import { NONE } from "#raft";
import type { Finding } from "#runbook";
import type { MaintenancePacer, Requester, Scheduler } from "#scheduler";
import type { AlarmMember, MemberAttributes, RaftOperation, StateDigest } from "#wire";
import type { ChangeObserver } from "./core/common/change-observer.ts";
import type {
  ClusterMember,
  MemberCluster,
  MemberNegotiation,
  MemberFault,
  MemberKv,
  Waiter,
} from "./core/common/types.ts";
import { inStage } from "./core/common/waiter.ts";
import { type Core, openCore } from "./core/core.ts";
import type { ApplyTimer } from "./core/entry-applier.ts";
import type { Feature, Ports } from "./core/feature.ts";
import type { MemberOwner, RecoveredMember } from "./core/inputs.ts";
import type { AppliedLog } from "./core/log/applied-log.ts";
import { coreMetrics } from "./core/metrics.ts";
import type { PeerCalls } from "./core/cluster/peer-calls.ts";
import type { MemberServing } from "./core/replication/serving.ts";
import { Runner } from "./core/runner.ts";
import type { Maintenance } from "./core/snapshot/maintenance.ts";
import { openFeatures, type Services, servicesOf } from "./features/all.ts";
import type { CoreMember, MemberStatus } from "./member.ts";
import type { MemberEnvironment } from "./core/common/environment.ts";

export type RaftMember = RunningMember & Services;

/** Builds a member's core and features. `start` connects to the peers and starts Raft. */
export function assembleMember(
  environment: MemberEnvironment,
  recovered: RecoveredMember,
  owner: MemberOwner,
): { readonly core: Core; readonly start: (attributes: MemberAttributes) => RaftMember } {
  const core = openCore(environment, { recovered, owner });
  const { features, ports } = openFeatures(core);
  const start = (attributes: MemberAttributes): RaftMember => {
    const member = new RunningMember(core, Object.values(features), ports, attributes);
    return Object.assign(member, servicesOf(features));
  };
  return { core, start };
}

class RunningMember implements CoreMember {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly scheduler: Scheduler;
  readonly serving: MemberServing;
  readonly peerCalls: PeerCalls;
  readonly negotiation: MemberNegotiation;
  readonly kv: MemberKv;
  readonly cluster: MemberCluster;
  readonly maintenance: Maintenance;
  readonly appliedLog: AppliedLog;
  /** `core` and `runner` are public so that tests and the simulator can inject faults. */
  readonly core: Core;
  readonly runner: Runner;
  readonly #features: readonly Feature[];
  #closing: Promise<void> | undefined;

  constructor(
    core: Core,
    features: readonly Feature[],
    ports: Ports,
    attributes: MemberAttributes,
  ) {
    this.id = core.id;
    this.clusterId = core.clusterId;
    this.name = attributes.name;
    this.scheduler = core.scheduler;
    this.negotiation = core.negotiation;
    this.serving = core.serving;
    this.peerCalls = core.peerCalls;
    this.kv = core.reads;
    this.cluster = core.cluster;
    this.maintenance = core.maintenance;
    this.appliedLog = core.appliedLog;
    this.core = core;
    this.#features = features;
    this.runner = new Runner(core, features, ports, attributes);
  }

  /* Status */

  /**
   * Resolves to true once this member's name and client URLs have been published through Raft, or
   * to false if the member stops first.
   */
  get published(): Promise<boolean> {
    return this.runner.published;
  }

  get raftTerm(): number {
    return this.core.raft.term;
  }

  get namesLeader(): boolean {
    return this.core.serverVersion >= "3.8";
  }

  get leader(): bigint {
    return this.core.lifecycle.hasFailed ? NONE : this.core.raft.leader;
  }

  get isLearner(): boolean {
    return this.core.raft.progressOf(this.id)?.isLearner ?? false;
  }

  get isQuarantined(): boolean {
    return this.core.repair.isQuarantined;
  }

  get rollbackEvidence(): string | undefined {
    return this.core.repair.rollbackEvidence;
  }

  get currentRevision(): number {
    return this.core.state.current.store.currentRevision;
  }

  get compactRevision(): number {
    return this.core.state.current.store.compactRevision;
  }

  get keyCount(): number {
    return this.core.state.current.store.keyCount;
  }

  get clusterVersion(): string | undefined {
    return this.core.state.current.machine.clusterVersion;
  }

  get incarnation(): string | undefined {
    return this.core.state.current.machine.incarnation;
  }

  /**
   * The incarnations that the cluster was restored from, most recent first, if they were recorded.
   */
  get ancestors(): readonly string[] | undefined {
    return readAncestors(this.core.state.current.backend, this.clusterId);
  }

  get downgrade(): DowngradeInfo {
    return this.core.state.current.machine.downgrade;
  }

  /** The applied index and the revision, read at the same moment. */
  get position(): { readonly applied: AppliedPoint; readonly revision: number } {
    return { applied: this.core.state.current.backend.applied, revision: this.currentRevision };
  }

  get lineageRecorder(): Machine["lineage"] {
    return this.core.state.current.machine.lineage;
  }

  status(): MemberStatus {
    const { raft, state } = this.core;
    const size = state.current.backend.sizeBytes();
    return {
      leader: this.leader,
      raftTerm: this.raftTerm,
      raftVote: raft.vote,
      raftRole: this.core.lifecycle.hasFailed ? "follower" : raft.role,
      raftIndex: raft.committed,
      raftAppliedIndex: raft.applied,
      isLearner: this.isLearner,
      dbSizeBytes: size.total,
      dbSizeInUseBytes: size.inUse,
      quotaBytes: state.current.quota.limitBytes,
      quotaUsedBytes: state.current.quota.usedBytes,
    };
  }

  get v2(): CoreMember["v2"] {
    return this.core.state.current.machine.v2;
  }

  isRemovedMember(id: bigint): boolean {
    return this.core.state.current.machine.isRemovedMember(id);
  }

  wasForcedOut(id: bigint): boolean {
    return this.core.state.current.machine.wasForcedOut(id);
  }

  members(): readonly ClusterMember[] {
    return this.core.state.current.machine.members();
  }

  alarms(): readonly AlarmMember[] {
    return this.core.state.current.alarmSet.list();
  }

  onLeaderChange(run: (leader: bigint) => void): () => void {
    return this.core.cluster.leadership.onChange(run);
  }

  metrics(): MetricSource[] {
    const ofFeatures = this.#features.flatMap(({ metrics }) => metrics?.() ?? []);
    return [...coreMetrics(this.core, this.runner.applier), ...ofFeatures];
  }

  faults(): readonly MemberFault[] {
    const ofFeatures = this.#features.flatMap(({ findings }) =>
      findings?.shownTo === "anyone" ? findings.list() : [],
    );
    return [...this.core.repair.faults(), ...ofFeatures];
  }

  findings(isRoot: boolean): readonly Finding[] {
    return this.#features.flatMap(({ findings }) =>
      findings?.shownTo === "user" || (findings?.shownTo === "root" && isRoot)
        ? findings.list(isRoot)
        : [],
    );
  }

  get repairEvents(): readonly RepairEventRow[] {
    return this.core.recovered.eventLog.rows;
  }

  get stateDigest(): StateDigest | undefined {
    const { chain } = this.core.state.current;
    return chain.isKnown ? chain.current : undefined;
  }

  /* Requests */

  get maintenancePacer(): MaintenancePacer {
    return this.core.recovered.maintenancePacer;
  }

  propose(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    caller?: Caller,
    requester?: Requester,
  ): void {
    if (this.isQuarantined) return waiter.refused(errors.Corrupt);
    requester?.trace?.enter("queue");
    this.core.proposer.propose(operation, waiter, caller, requester);
  }

  readIndex(waiter: Waiter<void>, requester?: Requester): void {
    const trace = requester?.trace;
    const traced = trace === undefined ? waiter : inStage(trace, "read_index", waiter);
    this.core.barrier.readIndex(traced, false, requester);
  }

  probe(waiter: Waiter<void>): void {
    const { barrier, lifecycle } = this.core;
    if (lifecycle.isPublished) return barrier.readIndex(waiter, true);
    // The member serves no client until its attributes are published, so the probe waits too.
    const published = (isPublished: boolean): void =>
      isPublished ? waiter.done() : waiter.refused(errors.Stopped);
    barrier.readIndex({
      done: () => void this.published.then(published),
      refused: (error) => waiter.refused(error),
    });
  }

  reportCorruption(error: Error): void {
    // Ignore the error while a replaced store is still being read, since it may come from that
    // store. If the new store is corrupt, a later read or the scrubber will find that.
    if (!this.core.snapshots.isOldStoreRead) this.core.stateRepair.report(error);
  }

  /**
   * Calls `listener` after each batch of entries is applied, so that the API layer can send the
   * batch's responses in one write.
   */
  onBatchApplied(listener: () => void): void {
    this.runner.applier.onBatchApplied(listener);
  }

  timeApplies(timer: ApplyTimer): void {
    this.runner.applier.timer = timer;
  }

  observeLog(progress: LogProgress): void {
    this.runner.loop.logProgress = progress;
  }

  observeChanges(observer: ChangeObserver): void {
    const { proposer, cluster, state } = this.core;
    for (const part of [proposer, this.runner.applier, cluster]) part.observer = observer;
    state.onReplaced(() => observer.storeReplaced());
  }

  /* Shutdown */

  /** If this member leads, transfers the leadership to the best follower. */
  tryTransferLeadership(): Promise<void> {
    return this.core.cluster.tryTransferLeadership();
  }

  /**
   * Transfers leadership, completes pending requests, flushes the store and closes all files. It
   * stops waiting for the transfer and the requests at the monotonic time `untilMs`.
   */
  close(untilMs = Number.POSITIVE_INFINITY): Promise<void> {
    this.#closing ??= this.runner.close(untilMs);
    return this.#closing;
  }
}
