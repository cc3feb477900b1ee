/**
 * The Ready loop. Everything that arrives in one event-loop iteration is stepped into Raft
 * together, and the resulting Ready is written, sent and applied with asynchronous storage writes
 * (Ongaro's thesis, 10.2.1).
 *
 *   proposals, messages, ticks -> RawNode -> Ready -> WAL | peers | apply -> responses -> RawNode
 *
 * A leader takes the next batch of proposals once the previous one is durable. Batch size therefore
 * follows the load, and each batch costs one WAL write and one message per follower, sent while the
 * write is in progress. `ProposalWindow` limits what is in flight.
 *
 * This is the only component that touches the Raft node.
 */
import { deletesMany } from "#apply";
import { assert, Prng, toError, withinBudget } from "#base";
import {
  ETCD_RAFT_OPTIONS,
  type Evidence,
  isStorageMessage,
  NONE,
  type Progress,
  RawNode,
  type Ready,
  type Role,
  type StepResult,
  TRANSFER_CONTEXT,
} from "#raft";
import {
  type Clock,
  type Entropy,
  type LogProgress,
  type PeerNetwork,
  type Receipt,
  sleep,
  type Timers,
} from "#io";
import { internalRequester, type Scheduler } from "#scheduler";
import {
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type Snapshot,
  type StateDigest,
  withEntryDigest,
} from "#wire";
import { errors } from "#errors";
import { type Applier, ApplyQueue } from "./apply-queue.ts";
import { CommitNotifier } from "./commit-notifier.ts";
import {
  APPLYING_BYTES_MAX,
  INFLIGHT_APPENDS_MAX,
  INFLIGHT_APPENDS_PER_MS,
  INFLIGHT_BYTES_MAX,
  LOG_WAITING_BYTES_MAX,
  ENTRY_WITH_DIGEST_BYTES_MAX,
  ROUND_TRIPS_UPDATE_MS,
  UNCOMMITTED_BYTES_MAX,
} from "../common/limits.ts";
import { ProposalWindow } from "./proposal-window.ts";
import { type ProposalBatch, Proposals } from "./proposals.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import type { MemoryBudgets } from "../common/budgets.ts";
import { ReadRounds } from "./read-rounds.ts";
import { LOCAL_ROUND_TRIPS, type RoundTrips, roundTripsOf } from "./round-trips.ts";
import { LazyFollowers } from "./lazy-followers.ts";
import { type DurableLog, StorageQueue } from "./storage-queue.ts";
import { ReadyScheduler } from "./ready-scheduler.ts";
import { PendingConfChanges } from "./pending-conf-changes.ts";

export interface DriverEvents {
  /** The leader or this member's role changed. */
  leadershipChanged(): void;
  evidence(evidence: Evidence): void;
  /** A follower responded to this leader, with its state digest if it has one. */
  followerAnswered(message: Message): void;
  /** Raft wants this MsgSnap sent, with a snapshot of the store. */
  sendSnapshot(message: Message): void;
  /** Replaces the state with the received snapshot; see StorageQueue. */
  installSnapshot(snapshot: Snapshot): Promise<void>;
  /** Applying an entry threw. Returns true if the store will be repaired and applying resumed. */
  damaged(error: Error): boolean;
  /** A fatal error: the member must stop. */
  broken(error: Error): void;
}

export interface DriverOptions {
  readonly id: bigint;
  readonly log: DurableLog;
  readonly storage: RaftStorage;
  readonly hardState: HardState;
  readonly network: Pick<PeerNetwork, "flush" | "roundTripMs" | "send">;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, "isContended" | "observe">;
  readonly electionTicks: number;
  readonly preVote: boolean;
  readonly memory?: Pick<MemoryBudgets, "queue" | "writes"> | undefined;
}

/** What the driver calls; built after it, and connected with `attach`. */
export interface DriverHost {
  readonly applier: Applier;
  /** The store's commits lag too far behind: proposing and applying pause until `storeCaughtUp`. */
  readonly isHeldBack: () => boolean;
  /** Nothing is applied until `storeCaughtUp`: the state is about to be replaced. */
  readonly isApplyHeld: () => boolean;
  /** Clients watch or read on this member, so the leader should not delay its appends. */
  readonly isRead: () => boolean;
  /** The members that this one has no connection to, if the leader needs to know. */
  disconnected(): readonly bigint[] | undefined;
  readonly digests: StateDigests;
  readonly filter: PeerFilter;
  readonly events: DriverEvents;
}

/** This member's state digest, for responses to the leader and for entries (integrity/). */
export interface StateDigests {
  report(type: number): StateDigest | undefined;
  entryDigest(): StateDigest | undefined;
}

/** Filters peer traffic while a disk rollback is suspected or proven (integrity/). */
export interface PeerFilter {
  /** Whether this member may campaign. */
  mayCampaign(): boolean;
  /** Whether Raft may receive the message. */
  takes(message: Message): boolean;
  /** Attaches the watermarks that the peer needs; false drops the message. */
  sends(message: Message): boolean;
}

export class Driver {
  readonly proposals: Proposals;
  readonly window: ProposalWindow;
  readonly reads: ReadRounds;
  /** The monotonic time as of the member's last tick, which is precise enough for timeouts. */
  nowMs: number;
  /** As of a recent Raft tick. */
  roundTrips = LOCAL_ROUND_TRIPS;
  #roundTripsDueMs = 0;
  readonly #node: RawNode;
  readonly #options: DriverOptions;
  #host!: DriverHost;
  readonly #storageQueue: StorageQueue;
  #applyQueue!: ApplyQueue;
  readonly #commits: CommitNotifier;
  readonly #lazy: LazyFollowers;
  readonly #changes: PendingConfChanges;
  readonly #scheduler: ReadyScheduler;
  #isChangeWaiting = false;
  /** The WAL records a snapshot beyond all queued entries, so all of them are committed. */
  #isSnapshotRecorded = false;
  #isStopped = false;
  /** Since when this leader's own WAL or store has delayed proposals; see `DiskMonitor`. */
  heldSinceMs: number | undefined;
  /** The last term in which some member campaigned because the leader asked it to. */
  transferTerm = 0;
  /** Set only while tracing is on. */
  logProgress: LogProgress | undefined = undefined;
  #idleWaiters: (() => void)[] = [];

  constructor(options: DriverOptions) {
    this.#options = options;
    const { id, storage, entropy, timers, memory } = options;
    this.nowMs = options.clock.monotonicMs();
    const epoch = entropy.bytes(8).readBigUInt64BE(0);
    this.#node = new RawNode({
      ...ETCD_RAFT_OPTIONS,
      id,
      storage,
      prng: new Prng(entropy.bytes(4).readUInt32BE(0)),
      electionTimeoutTicks: options.electionTicks,
      preVote: options.preVote,
      appliedIndex: storage.applied,
      applyingBytesMax: APPLYING_BYTES_MAX,
      uncommittedBytesMax: withinBudget(UNCOMMITTED_BYTES_MAX, memory?.writes),
      inflightBytesMax: withinBudget(INFLIGHT_BYTES_MAX, memory?.queue),
      readEpoch: epoch,
      asyncStorageWrites: true,
      gatherCommits: true,
      commitInVotes: true,
    });
    this.#scheduler = new ReadyScheduler({
      timers,
      work: () => this.#work(),
      ended: () => this.#checkIdle(),
    });
    const sending = { node: this.#node, timers, wake: () => this.wake() };
    this.#commits = new CommitNotifier(sending);
    this.#lazy = new LazyFollowers({
      ...sending,
      isCommitAwaited: () => this.#commits.isAwaited,
      isDistant: (other) => this.roundTrips.distant.includes(other),
    });
    this.#changes = new PendingConfChanges(this.#node);
    this.proposals = new Proposals(Number(id & 0xffffn), memory?.writes);
    const isAlone = (): boolean => this.#node.raft.tracker.ids.length === 1;
    const roundTripMs = (): number => this.roundTrips.requestMs;
    const peers = { isAlone, roundTripMs };
    this.window = new ProposalWindow(options.clock, options.scheduler, peers, memory?.queue);
    this.reads = new ReadRounds({
      id,
      epoch,
      ask: (context) => this.leader !== NONE && this.#node.readIndex(context) === "ok",
      send: (message) => options.network.send(message),
      applied: () => storage.applied,
      term: () => this.term,
      roundTripMs,
    });
    this.#storageQueue = new StorageQueue({
      log: options.log,
      hardState: options.hardState,
      onEntries: (entries) => {
        this.logProgress?.writing((entries[0] as Entry).index, (entries.at(-1) as Entry).index);
        storage.append(entries);
      },
      install: (snapshot) => this.#host.events.installSnapshot(snapshot),
      deliver: (responses) => this.#written(responses),
      onBroken: (error) => this.#broken(error),
    });
  }

  /** Called once, before the first tick, message or proposal. */
  attach(host: DriverHost): void {
    assert(this.#host === undefined, "the driver is already attached");
    this.#host = host;
    this.#applyQueue = new ApplyQueue({
      timers: this.#options.timers,
      proposals: this.proposals,
      applier: host.applier,
      isHeldBack: () => host.isHeldBack() || host.isApplyHeld(),
      ensureCommit: (index) => this.#ensureCommit(index),
      isRepairable: (error) => host.events.damaged(error),
      onSlice: () => this.reads.sliceApplied(),
      onBroken: (error) => this.#broken(error),
    });
  }

  get leader(): bigint {
    return this.#node.raft.lead;
  }

  get role(): Role {
    return this.#node.raft.role;
  }

  get isLeader(): boolean {
    return this.role === "leader";
  }

  get term(): number {
    return this.#node.raft.term;
  }

  /** All Raft state is on disk. */
  get isDurable(): boolean {
    return this.#storageQueue.isIdle && !this.#node.hasReady();
  }

  /** The log up to here is on the disk. */
  get durableIndex(): number {
    return this.#node.raft.log.unstable.offset - 1;
  }

  get committed(): number {
    return this.#node.raft.log.committed;
  }

  /** The leader's own match index: how far its own log is durable. */
  get ownMatch(): number {
    return this.#node.raft.tracker.progress(this.#options.id)?.match ?? 0;
  }

  /** A configuration change waits for its commit index to be durable before it is applied. */
  get isChangeWaiting(): boolean {
    return this.#isChangeWaiting;
  }

  get applied(): number {
    return this.#options.storage.applied;
  }

  /** How far a member has replicated. Current on the leader only, except for `isLearner`. */
  progressOf(id: bigint): Readonly<Progress> | undefined {
    return this.#node.raft.tracker.progress(id);
  }

  /** `progressOf` for every member, sorted by id; empty on a follower. */
  get progress(): ReadonlyMap<bigint, Readonly<Progress>> {
    return new Map(this.#node.status().progress);
  }

  /** The member that this one voted for in the current term; 0n for none. */
  get vote(): bigint {
    return this.#node.raft.vote;
  }

  get lastIndex(): number {
    return this.#node.raft.log.lastIndex();
  }

  get lastTerm(): number {
    return this.#node.raft.log.lastTerm();
  }

  /** This member leads, and the first entry of its term is on its own disk. */
  get isLeaderOnDisk(): boolean {
    return this.isLeader && this.#node.raft.log.term(this.ownMatch) === this.term;
  }

  /** Gives Raft a committed configuration change, and returns the resulting configuration. */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    this.#roundTripsDueMs = 0;
    return this.#node.applyConfChange(change).confState;
  }

  /** An operator accepted a peer's rollback, so its earlier acknowledgements no longer hold. */
  forgetPromises(id: bigint): void {
    this.#node.forgetPromises(id);
  }

  /** Updates `roundTrips`, and widens the windows of appends to distant followers. */
  updateRoundTrips(): RoundTrips {
    const { raft } = this.#node;
    const { network } = this.#options;
    this.roundTrips = roundTripsOf(raft, network);
    this.#roundTripsDueMs = this.nowMs + ROUND_TRIPS_UPDATE_MS;
    for (const id of raft.tracker.ids) {
      const wanted = Math.ceil(INFLIGHT_APPENDS_PER_MS * (network.roundTripMs?.(id) ?? 0));
      const appends = Math.max(wanted, ETCD_RAFT_OPTIONS.inflightMessagesMax);
      raft.tracker.progress(id)?.inflights.resize(Math.min(appends, INFLIGHT_APPENDS_MAX));
    }
    return this.roundTrips;
  }

  tick(): void {
    if (this.nowMs >= this.#roundTripsDueMs) this.updateRoundTrips();
    // A member that may not campaign must still notice that its leader is gone, or it would
    // refuse the vote that another candidate needs.
    const mayCampaign = this.#host.filter.mayCampaign();
    if (this.#isStopped || (!mayCampaign && this.leader === NONE)) return;
    this.#node.tick(mayCampaign);
    this.#scheduler.wakeNow();
  }

  /** Schedules the Ready loop, after a change to `proposals`, `reads` or what they wait for. */
  wake(): void {
    this.#scheduler.wake();
  }

  /** The store has caught up with what was applied. */
  storeCaughtUp(): void {
    this.#applyQueue.wake();
    this.wake();
  }

  /** Proposed as soon as there is a leader. The caller enforces the timeout. */
  proposeConfChange(change: ConfChange): void {
    if (this.#isStopped) return;
    this.#changes.add(change);
    this.wake();
  }

  /** Drops a change whose caller has given up. */
  dropConfChange(change: ConfChange): void {
    this.#changes.drop(change);
  }

  campaign(): void {
    if (this.#isStopped || !this.#host.filter.mayCampaign()) return;
    this.#node.campaign();
    this.wake();
  }

  /** Forgets a leader whose process is known to be gone, before the election timeout. */
  forgetLeader(): void {
    if (this.#isStopped) return;
    this.#node.forgetLeader();
    this.wake();
  }

  transferLeader(to: bigint): void {
    if (this.#isStopped) return;
    this.#node.transferLeader(to);
    this.wake();
  }

  receive(message: Message): Receipt {
    if (message.to !== this.#options.id) return "notForMe";
    if (this.#isStopped) return "taken";
    if (!this.#host.filter.takes(message)) return "taken";
    // Dropped as if lost in transit, and resent by the leader: a slow disk must not exhaust memory.
    if (message.type === MessageType.APP && this.#isLogFull()) return "taken";
    if (isAnswerToLeader(message.type) && message.term === this.term && this.isLeader) {
      this.#lazy.answered(message);
      this.#host.events.followerAnswered(message);
    }
    if (message.type === MessageType.TIMEOUT_NOW) this.transferTerm = message.term + 1;
    if (message.type === MessageType.VOTE && message.context.equals(TRANSFER_CONTEXT)) {
      this.transferTerm = message.term;
    }
    if (message.type === MessageType.PROP) {
      this.#takeForwarded(message);
      return "taken";
    }
    const isHurried = startsNoBatch(message, this.committed);
    if (message.type === MessageType.READ_INDEX && this.isLeader && message.entries.length === 1) {
      this.#lazy.asks(message.from);
      this.reads.addForwarded(message);
    } else {
      this.#node.step(message);
    }
    if (isHurried) this.#scheduler.wakeNow();
    else this.wake();
    return "taken";
  }

  #isLogFull(): boolean {
    const { log, storage, memory } = this.#options;
    // A leader with more memory can fill this log with uncommitted entries. Only further appends
    // may be able to commit or replace them, so those are taken while there is nothing to apply.
    const isBacklogged = storage.isFull && storage.applied < this.committed;
    return isBacklogged || log.waitingBytes > withinBudget(LOG_WAITING_BYTES_MAX, memory?.writes);
  }

  /** Normal entries join the next batch; a configuration change has a queue of its own. */
  #takeForwarded(message: Message): void {
    this.#lazy.asks(message.from);
    const isChange = message.entries.some((entry) => entry.type !== EntryType.NORMAL);
    if (isChange) this.#changes.addForwarded(message.entries, this.nowMs);
    // The follower has ordered its clients' proposals already, and gets the share of one client.
    const follower = internalRequester(`member ${message.from}`);
    for (const { data } of isChange ? [] : message.entries) {
      this.#options.scheduler.observe(follower, data.length);
      this.proposals.addForwarded(data, this.nowMs, follower);
    }
    this.wake();
  }

  /** Drops the configuration changes that followers forwarded before `deadlineMs`. */
  expireChanges(deadlineMs: number): void {
    this.#changes.expire(deadlineMs);
  }

  unreachable(id: bigint): void {
    if (this.#isStopped) return;
    this.#node.reportUnreachable(id);
    this.wake();
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    if (this.#isStopped) return;
    this.#node.reportSnapshot(id, isFailure);
    this.wake();
  }

  /** Raft has restored a snapshot and its configuration, but the store is not replaced yet. */
  get hasSnapshot(): boolean {
    return this.#node.raft.log.unstable.snapshot !== undefined;
  }

  /** Whether Raft has accepted the snapshot at `index`, and the store is not replaced yet. */
  isInstalling(index: number): boolean {
    return this.#node.raft.log.unstable.snapshot?.metadata.index === index;
  }

  /**
   * Resolves when the entries queued before a snapshot are applied; call it after the snapshot's
   * WAL record is written. Once `isVoid` returns true, the remaining entries are skipped, because a
   * corrupt state is about to be replaced anyway.
   */
  async allApplied(isVoid: () => boolean): Promise<void> {
    this.#isSnapshotRecorded = true;
    this.#applyQueue.wake();
    while (!this.#applyQueue.isEmpty && !this.#isStopped) {
      if (isVoid() && !this.#applyQueue.isWithinEntry) this.#applyQueue.skipQueued();
      else await sleep(this.#options.timers, 1);
    }
    this.#isSnapshotRecorded = false;
    // A skipped configuration change no longer waits.
    this.#isChangeWaiting = false;
  }

  /** Entries that were only on disk are in memory now. */
  entriesLoaded(): void {
    for (const [id] of this.#node.status().progress) this.#node.resumeSending(id);
    this.wake();
  }

  #work(): void {
    try {
      for (;;) {
        this.#feed();
        this.#commits.share();
        if (!this.#node.hasReady()) return;
        this.#process(this.#node.ready());
      }
    } catch (error) {
      this.#broken(error);
    }
  }

  #feed(): void {
    this.window.update();
    if (this.reads.isWaiting) this.reads.start(this.nowMs);
    if (this.leader !== NONE && this.#changes.propose()) {
      this.#lazy.resumeAll();
      this.#commits.awaitNewest();
    }
    const isWanted = this.proposals.isWaiting || this.#isChangeWaiting;
    if (isWanted && this.isLeader && this.#isBusy()) {
      this.heldSinceMs ??= this.nowMs;
      return;
    }
    this.heldSinceMs = undefined;
    if (this.leader !== NONE && this.proposals.isWaiting) this.#propose();
  }

  #isBusy(): boolean {
    return !this.#storageQueue.isIdle || this.#host.isHeldBack();
  }

  #propose(): void {
    const batch = this.proposals.take(this.isLeader, errors.NotPrimaryLessor, this.window);
    if (batch === undefined) return;
    const { term } = this;
    if (this.isLeader) {
      this.#addDigest(batch.data);
      this.#lazy.choose();
    }
    const result: StepResult = this.#node.proposeBatch(batch.data);
    if (result !== "ok") return this.proposals.requeue(batch);
    this.proposals.submitted(batch, term);
    this.#track(batch);
    // A large delete blocks the leader's heartbeats while it is applied. Have followers apply it at
    // the same time, so that their election timers are blocked too.
    const isLong = batch.own.some(({ request }) => deletesMany(request.operation));
    if (isLong) this.#lazy.resumeAll();
    if (isLong || batch.forwarded.length > 0) this.#commits.awaitNewest();
  }

  /** Ends the wait of a batch, and counts it in the window until it is applied or its term ends. */
  #track({ own, cost }: ProposalBatch): void {
    const { term, lastIndex } = this;
    const nowMs = this.#options.clock.monotonicMs();
    for (const { requester, atMs } of own) {
      requester?.meter?.waited(nowMs - atMs);
      requester?.trace?.enter("raft");
    }
    // A follower does not know where in the log its proposals will be.
    const last = this.isLeader ? undefined : own.at(-1);
    const isApplied = (): boolean =>
      this.term !== term ||
      (last === undefined ? this.applied >= lastIndex : !this.proposals.isOpen(last));
    this.window.add(cost, isApplied);
  }

  /** One entry of each batch carries the leader's state digest from the start of the batch. */
  #addDigest(data: Buffer[]): void {
    const last = data[data.length - 1] as Buffer;
    const digest =
      last.length > ENTRY_WITH_DIGEST_BYTES_MAX ? undefined : this.#host.digests.entryDigest();
    if (digest !== undefined) data[data.length - 1] = withEntryDigest(last, digest);
  }

  #process(ready: Ready): void {
    for (const evidence of ready.evidence) this.#host.events.evidence(evidence);
    if (ready.softState !== undefined) {
      this.#roundTripsDueMs = 0;
      this.reads.leaderChanged();
      this.#host.events.leadershipChanged();
    }
    for (const state of ready.readStates) this.reads.confirmed(state);
    const { durableCommit } = this.#storageQueue;
    if (ready.hardState !== undefined)
      this.#commits.committed(ready.hardState.commit, durableCommit);
    this.#send(ready.messages);
    for (const message of ready.messages) {
      if (!isStorageMessage(message)) continue;
      if (message.type === MessageType.STORAGE_APPEND) this.#storageQueue.push(message);
      else this.#apply(message.entries, message.responses);
    }
    if (this.#commits.isHeld) this.#storageQueue.syncCommit();
  }

  #apply(entries: readonly Entry[], responses: readonly Message[]): void {
    const last = entries[entries.length - 1]?.index ?? 0;
    assert(last <= this.committed, "only committed entries may be applied");
    this.logProgress?.committed(last);
    this.#applyQueue.push(entries, () => this.#applied(responses));
  }

  /** Runs before the WAL write, so that followers write in parallel with the leader. */
  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (isStorageMessage(message)) continue;
      this.#commits.limit(message);
      if (message.type === MessageType.SNAP) this.#host.events.sendSnapshot(message);
      else this.#transmit(message);
    }
    this.#options.network.flush();
  }

  #ensureCommit(index: number): boolean {
    this.#isChangeWaiting = !this.#isSnapshotRecorded && this.#storageQueue.durableCommit < index;
    if (this.#isChangeWaiting) this.#storageQueue.syncCommit();
    return !this.#isChangeWaiting;
  }

  #written(responses: readonly Message[]): void {
    this.#deliver(responses);
    this.logProgress?.durable(this.durableIndex);
    if (this.proposals.isWaiting) this.wake();
    else this.#scheduler.wakeNow();
    this.#commits.durable(this.#storageQueue.durableCommit);
    if (this.#isChangeWaiting) this.#applyQueue.wake();
  }

  #applied(responses: readonly Message[]): void {
    this.#deliver(responses);
    this.wake();
  }

  #deliver(responses: readonly Message[]): void {
    if (this.#isStopped) return;
    for (const response of responses) {
      if (response.to === this.#options.id) this.#node.deliver(response);
      else this.#transmit(response);
    }
  }

  /** Responses to the leader carry the state digest, and whether clients read here. */
  #transmit(message: Message): void {
    const { type } = message;
    if (!this.#host.filter.sends(message)) return;
    if (isAnswerToLeader(type)) {
      message.digest = this.#host.digests.report(type);
      message.isUnread = !this.#host.isRead();
      message.disconnected = this.#host.disconnected();
    }
    this.#options.network.send(message);
  }

  #broken(error: unknown): void {
    if (this.#isStopped) return;
    // Notify the member first: a waiter that `stop` rejects may retry at once.
    this.#host.events.broken(toError(error));
    this.stop();
  }

  /** Rejects all pending requests. Nothing is proposed, sent or applied afterwards. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#scheduler.stop();
    this.#applyQueue.stop();
    this.refuseAll();
    this.#checkIdle();
  }

  /** Fails all pending proposals and reads with `Stopped`. */
  refuseAll(): void {
    this.proposals.refuseAll(errors.Stopped);
    this.reads.refuseAll(errors.Stopped);
  }

  /** Resolves when no request is pending, the apply queue is empty and no write is in flight. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#idleWaiters.push(resolve);
      this.wake();
      this.#checkIdle();
    });
  }

  #checkIdle(): void {
    if (this.#idleWaiters.length === 0) return;
    const isIdle =
      this.proposals.size === 0 &&
      this.reads.size === 0 &&
      this.#storageQueue.isIdle &&
      this.#applyQueue.isEmpty;
    if (!isIdle && !this.#isStopped) return;
    const waiters = this.#idleWaiters;
    this.#idleWaiters = [];
    for (const resolve of waiters) resolve();
  }
}

function isAnswerToLeader(type: number): boolean {
  return type === MessageType.APP_RESP || type === MessageType.HEARTBEAT_RESP;
}

/**
 * Guesses whether a message concerns at most one write and no read, so that waiting for others
 * would gain nothing. An acknowledgement may in fact cover many writes.
 */
function startsNoBatch({ type, entries, context, commit }: Message, committed: number): boolean {
  const isHeartbeat = type === MessageType.HEARTBEAT || type === MessageType.HEARTBEAT_RESP;
  if (isHeartbeat) return context.length === 0 && commit <= committed;
  return type === MessageType.APP_RESP || (type === MessageType.APP && entries.length <= 1);
}
