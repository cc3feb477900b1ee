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
 */
import { deletesMany } from "#apply";
import { assert, toError, withinBudget } from "#base";
import { type Clock, type LogProgress, sleep, type Timers } from "#io";
import type { Receipt } from "#peer-api";
import { type Evidence, isStorageMessage, NONE, type Ready, TRANSFER_CONTEXT } from "#raft";
import { internalRequester, type Scheduler } from "#scheduler";
import {
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type Snapshot,
} from "#wire";
import { LOG_WAITING_BYTES_MAX } from "../common/limits.ts";
import type { MemberSettings } from "../common/settings.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import { type Applier, ApplyQueue } from "./apply-queue.ts";
import { CommitNotifier } from "./commit-notifier.ts";
import type { Driver } from "./driver.ts";
import type { ProposalBatch } from "./proposals.ts";
import type { RaftStatus } from "./raft-status.ts";
import { type DurableLog, StorageQueue } from "./storage-queue.ts";

export interface ReadyEvents {
  /** The leader or this member's role changed. */
  leadershipChanged(): void;
  evidence(evidence: Evidence): void;
  /** A follower responded to this leader, with its state digest if it has one. */
  followerAnswered(message: Message): void;
  /** Replaces the state with the received snapshot; see StorageQueue. */
  installSnapshot(snapshot: Snapshot): Promise<void>;
  /** Applying an entry threw. Returns true if the store will be repaired and applying resumed. */
  damaged(error: Error): boolean;
  /** A fatal error: the member must stop. */
  broken(error: Error): void;
}

export interface Outbox {
  send(message: Message): void;
  /** Sends Raft's MsgSnap together with a snapshot of the store. */
  sendSnapshot(message: Message): void;
  flush(): void;
  /** Attaches the leader's current state digest to one entry of `batch`. */
  addDigest(batch: Buffer[]): void;
}

export interface ReadyLoopOptions {
  readonly id: bigint;
  readonly driver: Driver;
  readonly wal: DurableLog;
  readonly storage: RaftStorage;
  readonly hardState: HardState;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, "observe">;
  readonly settings: Pick<MemberSettings, "electionTimeoutMs" | "memory">;
  readonly applier: Applier;
  /**
   * Whether the store's commits lag too far behind. If so, proposing and applying pause until
   * `storeCaughtUp` is called.
   */
  readonly isHeldBack: () => boolean;
  /**
   * Whether the store is about to be replaced. If so, applying pauses until `storeCaughtUp` is
   * called.
   */
  readonly isApplyHeld: () => boolean;
  /** Drops peers' messages while a disk rollback is suspected or proven (integrity/). */
  readonly detector: { takes(message: Message): boolean };
  readonly outbox: Outbox;
  readonly events: ReadyEvents;
}

export class ReadyLoop {
  /** Set only while tracing is on. */
  logProgress: LogProgress | undefined = undefined;
  readonly #options: ReadyLoopOptions;
  readonly #driver: Driver;
  readonly #status: RaftStatus;
  readonly #storageQueue: StorageQueue;
  readonly #applyQueue: ApplyQueue;
  readonly #commits: CommitNotifier;
  /**
   * Whether the WAL records a snapshot beyond all entries in the apply queue, which proves that
   * those entries are committed.
   */
  #isSnapshotRecorded = false;
  /**
   * The last term whose leader announced support for BOUND_PROP. Such a proposal may be appended
   * only in one specified term, which makes it safe to retry after a leader change.
   */
  #bindingTerm = 0;
  /** The leader's latest request to take over, while the disk is being tested. */
  #transfer: { readonly message: Message; readonly untilMs: number } | undefined;
  #isStopped = false;
  #idleWaiters: (() => void)[] = [];

  constructor(options: ReadyLoopOptions) {
    const { driver, storage, timers, events, isHeldBack, isApplyHeld } = options;
    this.#options = options;
    this.#driver = driver;
    this.#status = driver.status;
    this.#commits = new CommitNotifier({
      node: driver.node,
      timers,
      wake: () => driver.scheduler.wakeNow(),
    });
    this.#storageQueue = new StorageQueue({
      log: options.wal,
      hardState: options.hardState,
      onEntries: (entries) => {
        this.logProgress?.writing((entries[0] as Entry).index, (entries.at(-1) as Entry).index);
        storage.append(entries);
      },
      install: (snapshot) => events.installSnapshot(snapshot),
      deliver: (responses) => this.#written(responses),
      onBroken: (error) => this.#broken(error),
    });
    this.#applyQueue = new ApplyQueue({
      timers,
      proposals: driver.proposals,
      applier: options.applier,
      isHeldBack: () => isHeldBack() || isApplyHeld(),
      ensureCommit: (index) => this.#ensureCommit(index),
      isRepairable: (error) => events.damaged(error),
      onSlice: () => driver.reads.sliceApplied(),
      onBroken: (error) => this.#broken(error),
    });
    driver.scheduler.listener = { work: () => this.#work(), ended: () => this.#checkIdle() };
  }

  /** Whether all Raft state is on disk. */
  get isDurable(): boolean {
    return this.#storageQueue.isIdle && !this.#driver.node.hasReady();
  }

  /** Resumes applying and proposing after they were paused to wait for the store. */
  storeCaughtUp(): void {
    this.#applyQueue.wake();
    this.#driver.wake();
  }

  receive(message: Message): Receipt {
    const { status } = this.#driver;
    if (message.to !== this.#options.id) return "notForMe";
    if (this.#isStopped) return "taken";
    if (!this.#options.detector.takes(message)) return "taken";
    if (isFromLeader(message.type) && message.term >= status.term) this.#heardLeader(message);
    // Drop appends while the log is full, so that a slow disk cannot exhaust memory. The leader
    // resends them, as if they were lost in transit.
    if (message.type === MessageType.APP && this.#isLogFull()) return "taken";
    if (isAnswerToLeader(message.type) && message.term === status.term && status.isLeader) {
      this.#options.events.followerAnswered(message);
    }
    if (message.type === MessageType.TIMEOUT_NOW) {
      this.#takeOver(message);
      return "taken";
    }
    if (message.type === MessageType.VOTE && message.context.equals(TRANSFER_CONTEXT)) {
      status.transferTerm = message.term;
    }
    if (isProposal(message.type)) {
      this.#takeForwarded(message);
      return "taken";
    }
    const isRead = message.type === MessageType.READ_INDEX && message.entries.length === 1;
    if (isRead && status.isLeader && !this.#driver.node.raft.isConfirmedBy(message)) {
      this.#driver.reads.addForwarded(message);
    } else {
      this.#driver.node.step(message);
    }
    this.#driver.wakeFor(Math.max(message.entries.length, this.#driver.reads.size));
    return "taken";
  }

  /**
   * Campaigns at the leader's request, once this member's disk has completed a write. With a hung
   * disk it would depose the leader and be unable to replace it.
   */
  #takeOver(message: Message): void {
    const { clock, settings, detector } = this.#options;
    const isProbing = this.#transfer !== undefined;
    this.#transfer = { message, untilMs: clock.monotonicMs() + settings.electionTimeoutMs };
    const campaign = (): void => {
      const transfer = this.#transfer;
      this.#transfer = undefined;
      // The leader gives up the transfer after an election timeout.
      if (transfer === undefined || clock.monotonicMs() > transfer.untilMs) return;
      if (this.#isStopped || !detector.takes(transfer.message)) return;
      this.#status.transferTerm = transfer.message.term + 1;
      this.#driver.node.step(transfer.message);
      this.#driver.scheduler.wakeNow();
    };
    if (!isProbing && !this.#storageQueue.probe(campaign)) this.#transfer = undefined;
  }

  #heardLeader({ term, takesBound }: Message): void {
    this.#status.leaderMessages += 1;
    if (takesBound) this.#bindingTerm = term;
  }

  #isLogFull(): boolean {
    const { wal, storage, settings } = this.#options;
    // Treat the in-memory log as full only if applying entries can free space. A leader with more
    // memory can fill it with uncommitted entries, and it may take further appends to commit or
    // replace those entries.
    const isBacklogged = storage.isFull && storage.applied < this.#status.committed;
    const waitingBytesMax = withinBudget(LOG_WAITING_BYTES_MAX, settings.memory?.writes);
    return isBacklogged || wal.waitingBytes > waitingBytesMax;
  }

  /**
   * Queues a follower's proposal: normal entries for the next batch, and a configuration change in
   * its separate queue.
   */
  #takeForwarded(message: Message): void {
    const isChange = message.entries.some((entry) => entry.type !== EntryType.NORMAL);
    if (isChange) this.#driver.changes.addForwarded(message.entries, this.#driver.nowMs);
    // The follower has already queued its clients fairly, so it is scheduled here as one client.
    const follower = internalRequester(`member ${message.from}`);
    const boundTerm = message.type === MessageType.BOUND_PROP ? message.logTerm : undefined;
    for (const { data } of isChange ? [] : message.entries) {
      this.#options.scheduler.observe(follower, data.length);
      this.#driver.proposals.addForwarded(data, this.#driver.nowMs, follower, boundTerm);
    }
    this.#driver.wakeFor(message.entries.length + this.#driver.proposals.size);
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
    // Clear the flag, since a configuration change that was waiting may have been skipped.
    this.#status.isChangeWaiting = false;
  }

  #work(): void {
    try {
      for (;;) {
        this.#feed();
        this.#commits.share();
        if (!this.#driver.node.hasReady()) return;
        this.#process(this.#driver.node.ready());
      }
    } catch (error) {
      this.#broken(error);
    }
  }

  #feed(): void {
    const { window, reads, changes, proposals, status, nowMs } = this.#driver;
    window.update();
    if (reads.isWaiting) reads.start(nowMs);
    if (status.leader !== NONE && changes.propose()) this.#commits.awaitNewest();
    const isWanted = proposals.isWaiting || status.isChangeWaiting;
    if (isWanted && status.isLeader && this.#isBusy()) {
      status.heldSinceMs ??= nowMs;
      return;
    }
    status.heldSinceMs = undefined;
    if (status.leader !== NONE && !status.isCutOff && proposals.isWaiting) this.#propose();
  }

  #isBusy(): boolean {
    return !this.#storageQueue.isIdle || this.#options.isHeldBack();
  }

  #propose(): void {
    const { node, proposals, window, status } = this.#driver;
    const nowMs = this.#options.clock.monotonicMs();
    const batch = proposals.take(status, nowMs, window);
    if (batch === undefined) return;
    const { term } = status;
    if (status.isLeader) this.#options.outbox.addDigest(batch.data);
    // A follower does not bind a batch to the term if the batch relays other members' proposals,
    // because nobody would retry those proposals if they were dropped.
    const isBound = status.isLeader || (this.#bindingTerm === term && !batch.hasForwarded);
    if (node.proposeBatch(batch.data, isBound) !== "ok") return proposals.requeue(batch);
    proposals.submitted(batch, term, isBound);
    this.#track(batch, nowMs);
    // A large delete blocks the leader's heartbeats while it is applied. Have followers apply it at
    // the same time, so that their election timers are blocked too.
    const isLong = batch.own.some(({ request }) => deletesMany(request.operation));
    if (isLong || batch.hasForwarded) this.#commits.awaitNewest();
  }

  /**
   * Records how long a batch's proposals were queued, and adds the batch to the proposal window
   * until it is applied or its term ends.
   */
  #track({ own, cost }: ProposalBatch, nowMs: number): void {
    const { proposals, window, status } = this.#driver;
    const { term, lastIndex } = status;
    for (const { requester, atMs } of own) {
      requester?.meter?.waited(nowMs - atMs);
      requester?.trace?.enter("raft");
    }
    // A follower does not know which log indexes its proposals get, so it treats the batch as
    // applied once the batch's last proposal has been answered.
    const last = status.isLeader ? undefined : own.at(-1);
    const isApplied = (): boolean =>
      status.term !== term ||
      (last === undefined ? status.applied >= lastIndex : !proposals.isOpen(last));
    window.add(cost, isApplied);
  }

  #process(ready: Ready): void {
    for (const evidence of ready.evidence) this.#options.events.evidence(evidence);
    if (ready.softState !== undefined) {
      this.#driver.distance.changed();
      this.#driver.reads.leaderChanged();
      this.#options.events.leadershipChanged();
    }
    for (const state of ready.readStates) this.#driver.reads.confirmed(state);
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
    assert(last <= this.#status.committed, "only committed entries may be applied");
    this.logProgress?.committed(last);
    this.#applyQueue.push(entries, () => this.#applied(responses));
  }

  /** Sends Raft's messages. Runs before the WAL write, so that followers write in parallel. */
  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (isStorageMessage(message)) continue;
      this.#commits.limit(message);
      if (isFromLeader(message.type)) message.takesBound = true;
      if (message.type === MessageType.SNAP) this.#options.outbox.sendSnapshot(message);
      else this.#options.outbox.send(message);
    }
    this.#options.outbox.flush();
  }

  #ensureCommit(index: number): boolean {
    const { status } = this.#driver;
    status.isChangeWaiting = !this.#isSnapshotRecorded && this.#storageQueue.durableCommit < index;
    if (status.isChangeWaiting) this.#storageQueue.syncCommit();
    return !status.isChangeWaiting;
  }

  #written(responses: readonly Message[]): void {
    this.#deliver(responses);
    this.logProgress?.durable(this.#status.durableIndex);
    if (this.#driver.proposals.isWaiting) this.#driver.wake();
    else this.#driver.scheduler.wakeNow();
    this.#commits.durable(this.#storageQueue.durableCommit);
    if (this.#status.isChangeWaiting) this.#applyQueue.wake();
  }

  #applied(responses: readonly Message[]): void {
    this.#deliver(responses);
    this.#driver.wake();
  }

  #deliver(responses: readonly Message[]): void {
    if (this.#isStopped) return;
    for (const response of responses) {
      if (response.to === this.#options.id) this.#driver.node.deliver(response);
      else this.#options.outbox.send(response);
    }
  }

  #broken(error: unknown): void {
    if (this.#isStopped) return;
    // Mark the member as failed before `stop` rejects the pending requests, because a rejected
    // caller may retry at once.
    this.#options.events.broken(toError(error));
    this.stop();
  }

  /** Rejects all pending requests. Nothing is proposed, sent or applied afterwards. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#driver.scheduler.stop();
    this.#applyQueue.stop();
    this.#driver.refuseAll();
    this.#checkIdle();
  }

  /** Resolves when no request is pending, the apply queue is empty and no write is in flight. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      this.#idleWaiters.push(resolve);
      this.#driver.wake();
      this.#checkIdle();
    });
  }

  #checkIdle(): void {
    if (this.#idleWaiters.length === 0) return;
    const isIdle =
      this.#driver.proposals.size === 0 &&
      this.#driver.reads.size === 0 &&
      this.#storageQueue.isIdle &&
      this.#applyQueue.isEmpty;
    if (!isIdle && !this.#isStopped) return;
    const waiters = this.#idleWaiters;
    this.#idleWaiters = [];
    for (const resolve of waiters) resolve();
  }
}

function isProposal(type: number): boolean {
  return type === MessageType.PROP || type === MessageType.BOUND_PROP;
}

function isFromLeader(type: number): boolean {
  return type === MessageType.APP || type === MessageType.HEARTBEAT;
}

export function isAnswerToLeader(type: number): boolean {
  return type === MessageType.APP_RESP || type === MessageType.HEARTBEAT_RESP;
}
