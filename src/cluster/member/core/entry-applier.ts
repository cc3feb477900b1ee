/**
 * Applies committed entries to the state machine, and triggers their local side effects, such as
 * watch events and compaction.
 */
import { ALREADY_APPLIED, type Applying, type ApplyOutcome } from "#apply";
import { type Sliced, SlicedTask } from "#base";
import { EtcdError, errors } from "#errors";
import type { Consistency } from "#integrity";
import type { Clock, Logger, Timers } from "#io";
import type { RevisionChanges } from "#mvcc";
import { NONE } from "#raft";
import { AlarmAction, AlarmType, type Entry, type RaftRequest } from "#wire";
import type { ChangeObserver } from "./common/change-observer.ts";
import type { Negotiation } from "./cluster/negotiation.ts";
import type { ClusterService } from "./cluster/cluster-service.ts";
import type { Elections } from "./cluster/elections.ts";
import type { RaftStorage } from "./log/raft-storage.ts";
import type { Applier } from "./replication/apply-queue.ts";
import type { Driver } from "./replication/driver.ts";
import type { Proposer } from "./replication/proposer.ts";
import type { AlarmRaiser } from "./cluster/alarm-raiser.ts";
import type { MemberSettings } from "./common/settings.ts";
import type { CurrentState } from "./store/state-ref.ts";
import type { WatchPump } from "./reads/watch-pump.ts";
import type { RaftStatus } from "./replication/raft-status.ts";

export interface EntryApplierOptions {
  readonly state: CurrentState;
  readonly driver: Pick<Driver, "proposals" | "reads">;
  readonly raft: Pick<RaftStatus, "isLeader" | "leader" | "term">;
  readonly storage: Pick<RaftStorage, "setApplied">;
  readonly cluster: Pick<ClusterService, "changes" | "leadership" | "versions">;
  readonly elections: Pick<Elections, "campaignIfAlone">;
  readonly proposer: Pick<Proposer, "releaseHeld">;
  readonly alarms: Pick<AlarmRaiser, "applied">;
  readonly consistency: Pick<Consistency, "entry">;
  /** For each kind of entry, the listener to call after such an entry is applied successfully. */
  readonly listeners: ReadonlyMap<string, ((request: RaftRequest) => void) | undefined>;
  readonly negotiation: Pick<Negotiation, "hasEtcd" | "reloadRecord">;
  readonly watch: Pick<WatchPump, "hub" | "step">;
  readonly settings: Pick<MemberSettings, "heartbeatMs" | "electionTimeoutMs">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Observes how long applies take. Times are monotonic milliseconds. */
export interface ApplyTimer {
  applied(kind: string, isSuccess: boolean, startMs: number): void;
  /** A compaction that was applied at `startMs` has finished deleting obsolete revisions. */
  compacted(startMs: number): void;
}

export class EntryApplier implements Applier {
  timer: ApplyTimer | undefined;
  observer: ChangeObserver | undefined;
  /** Counts of operations applied since startup, excluding those that arrived in a snapshot. */
  readonly operations = { puts: 0, deletes: 0, txns: 0 };
  readonly #options: EntryApplierOptions;
  #hasWarnedOfV2 = false;
  /** What the current entry changed, kept for the observer. */
  #changes: RevisionChanges | undefined;
  readonly #batchListeners: (() => void)[] = [];

  constructor(options: EntryApplierOptions) {
    this.#options = options;
    this.followStore();
  }

  /** Calls `listener` after each batch, once its waiters have their results. */
  onBatchApplied(listener: () => void): void {
    this.#batchListeners.push(listener);
  }

  /** Subscribes to the current store's key changes. Call it whenever the store is replaced. */
  followStore(): void {
    this.#options.state.current.machine.onChanges = (changes) => this.#onChanges(changes);
  }

  #onChanges(changes: RevisionChanges): void {
    for (const { type } of changes.changes) {
      if (type === "put") this.operations.puts += 1;
      else this.operations.deletes += 1;
    }
    this.operations.puts += changes.unlisted?.puts ?? 0;
    this.operations.deletes += changes.unlisted?.deletes ?? 0;
    if (this.observer !== undefined) this.#changes = changes;
    this.#options.watch.hub.notify(changes);
  }

  get lastWork(): number {
    return this.#options.state.current.machine.lastWork;
  }

  applyRequest(entry: Entry, request: RaftRequest, isWaited: boolean): Applying {
    const { consistency, state, clock } = this.#options;
    const startMs = this.timer === undefined ? 0 : clock.monotonicMs();
    consistency.entry(entry.data);
    // Record the write in the lineage before applying it. A member that applies it wrongly then
    // still has the cluster's lineage, so it is repaired instead of being treated as forked.
    state.current.machine.lineage.record(entry.index, entry.term, request);
    const started = state.current.machine.applyInSlices(entry.index, entry.term, request, isWaited);
    if (started instanceof SlicedTask)
      return SlicedTask.start(this.#finish(entry.index, request, started, startMs));
    this.#observe(entry.index, request, started);
    if (request.operation.kind !== "put") this.#applied(request, started);
    this.#timed(request, started, startMs);
    return started;
  }

  *#finish(
    index: number,
    request: RaftRequest,
    task: SlicedTask<ApplyOutcome>,
    startMs: number,
  ): Sliced<ApplyOutcome> {
    const outcome = yield* this.#options.state.current.atomically(task);
    this.#observe(index, request, outcome);
    this.#applied(request, outcome);
    this.#timed(request, outcome, startMs);
    return outcome;
  }

  #observe(index: number, request: RaftRequest, outcome: ApplyOutcome): void {
    if (this.observer === undefined || outcome === ALREADY_APPLIED) return;
    const changes = this.#changes;
    this.#changes = undefined;
    const txnPath = this.#options.state.current.machine.lastTxnPath;
    this.observer.applied({ index, request, outcome, changes, txnPath });
  }

  #timed({ operation }: RaftRequest, outcome: ApplyOutcome, startMs: number): void {
    const { timer } = this;
    if (timer === undefined) return;
    const isSuccess = !(outcome instanceof EtcdError);
    timer.applied(operation.kind, isSuccess, startMs);
    if (operation.kind === "compaction" && isSuccess) void this.#timeCompaction(startMs);
  }

  async #timeCompaction(startMs: number): Promise<void> {
    await this.#options.state.current.compactionWorker.finished();
    this.timer?.compacted(startMs);
  }

  #applied(request: RaftRequest, outcome: ApplyOutcome): void {
    const { header, operation } = request;
    // An attributes entry updates the feature record even if it fails for a removed member.
    if (operation.kind === "memberAttributesSet") this.#options.negotiation.reloadRecord();
    if (outcome instanceof EtcdError) return;
    if (operation.kind === "txn") return void (this.operations.txns += 1);
    const { state, cluster, proposer, alarms, listeners } = this.#options;
    if (operation.kind === "compaction") state.current.compactionWorker.wake();
    else if (operation.kind === "v2FromEtcd" && operation.isWrite) this.#warnOfV2();
    else if (operation.kind === "downgradeInfoSet") cluster.versions.wake();
    else if (operation.kind === "clusterVersionSet") proposer.releaseHeld();
    else if (operation.kind === "alarm") {
      alarms.applied(operation.alarm, header);
      // The reported size counts only committed changes, and it must explain the alarm at once.
      const { action, alarm } = operation.alarm;
      if (action === AlarmAction.ACTIVATE && alarm === AlarmType.NOSPACE)
        void state.current.pacer.flush();
    }
    listeners.get(operation.kind)?.(request);
  }

  #warnOfV2(): void {
    if (this.#hasWarnedOfV2) return;
    this.#hasWarnedOfV2 = true;
    this.#options.logger.warn(
      "an etcd member wrote v2 keys, which Holdfast does not take over; " +
        "export them before you remove the last etcd member",
    );
  }

  applyConfChange(entry: Entry): void {
    this.#options.cluster.changes.apply(entry);
  }

  pass(entry: Entry): void {
    const { state, driver, raft, cluster, settings, timers } = this.#options;
    state.current.machine.advance(entry.index, entry.term);
    if (entry.data.length > 0) return;
    if (raft.isLeader && entry.term === raft.term) this.#becamePrimary();
    // An empty entry marks the start of a new term, so a proposal that was sent to an earlier
    // leader and is not in the log yet is probably lost. Proposals bound to a term are retried;
    // fail all other proposals after a grace period. The period is longer if the old leader is
    // alive, since it may still forward proposals.
    const { electionTimeoutMs, heartbeatMs } = settings;
    const graceMs = cluster.leadership.isHandedOver ? electionTimeoutMs / 2 : heartbeatMs;
    timers.after(graceMs, () =>
      driver.proposals.abandonBefore(entry.term, errors.TimeoutDueToLeaderFail),
    );
  }

  /**
   * Called once this leader has applied all entries of earlier terms. From then on it may expire
   * leases (RA-07, LE-09).
   */
  #becamePrimary(): void {
    const { state, cluster, clock, settings, negotiation } = this.#options;
    const { lessor } = state.current;
    if (lessor.isPrimary) return;
    lessor.promote(clock.monotonicMs(), settings.electionTimeoutMs, negotiation.hasEtcd);
    cluster.versions.wake();
  }

  appliedTo(index: number): void {
    const { state, driver, raft, storage, elections, watch, timers } = this.#options;
    storage.setApplied(index);
    driver.reads.appliedTo(index);
    for (const listener of this.#batchListeners) listener();
    state.current.pacer.applied();
    watch.step();
    if (raft.leader === NONE) timers.soon(() => elections.campaignIfAlone());
  }
}
