/**
 * The loop around the consensus: what came in a turn of the event loop goes in together, and what
 * comes out is written, sent and applied, with asynchronous storage writes (thesis 10.2.1).
 *
 *   proposals, messages, ticks -> RawNode -> Ready -> log | peers | machine -> answers -> RawNode
 *
 * A leader takes the next batch of proposals when its last one is durable: so the batch follows the
 * load, each costs one write here and one message a follower, and those go out while the write is
 * under way.
 */
import { deletesMany } from "../../apply/index.ts";
import { Prng } from "../../base/index.ts";
import {
  ETCD_RAFT_OPTIONS,
  type Evidence,
  isStorageMessage,
  NONE,
  RawNode,
  type Ready,
  type StepResult,
} from "../../raft/index.ts";
import type { Entropy, PeerNetwork, Receipt, Timers } from "../../io/index.ts";
import {
  type ConfChange,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type Snapshot,
  type StateDigest,
  stampEntry,
} from "../../wire/index.ts";
import { errors } from "../../errors/index.ts";
import { type Applier, ApplyQueue } from "./apply-queue.ts";
import { CommitNotifier } from "./commit-notifier.ts";
import {
  APPLYING_BYTES_MAX,
  INFLIGHT_BYTES_MAX,
  LOG_WAITING_BYTES_MAX,
  STAMPED_BYTES_MAX,
  UNCOMMITTED_BYTES_MAX,
} from "../limits.ts";
import { Proposals } from "./proposals.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import { ReadRounds } from "./read-rounds.ts";
import { LazyFollowers } from "./lazy-followers.ts";
import { type DurableLog, StorageQueue } from "./storage-queue.ts";
import { ReadyScheduler } from "./ready-scheduler.ts";
import { PendingConfChanges } from "./pending-conf-changes.ts";

export interface DriverEvents {
  /** The leader, or this member's part, is another one. */
  leadershipChanged(): void;
  evidence(evidence: Evidence): void;
  /** A member answered the leader, and says what its state comes to, if it knows. */
  digestReported(from: bigint, digest: StateDigest | undefined): void;
  /** MsgSnap is to be sent with an image of the store. */
  sendSnapshot(message: Message): void;
  /** Makes the snapshot that was received the state; see StorageQueue. */
  installSnapshot(snapshot: Snapshot): Promise<void>;
  /** Applying met this. True: the store is replaced, and applying goes on when that is done. */
  damaged(error: Error): boolean;
  /** Nothing that follows can be trusted: the member must stop. */
  broken(error: Error): void;
}

export interface DriverOptions {
  readonly id: bigint;
  readonly log: DurableLog;
  readonly storage: RaftStorage;
  readonly hardState: HardState;
  readonly network: PeerNetwork;
  readonly timers: Timers;
  readonly entropy: Entropy;
  /** Monotonic; see `setNow`. */
  readonly nowMs: number;
  readonly electionTicks: number;
  readonly preVote: boolean;
  readonly applier: Applier;
  /** The store is behind: nothing is begun or applied until `storeCaughtUp`. */
  readonly isHeldBack: () => boolean;
  /** Nothing is applied until `storeCaughtUp`: the state is about to be replaced. */
  readonly isApplyHeld: () => boolean;
  /** Clients watch or read here: they would notice if it heard of entries later. */
  readonly isRead: () => boolean;
  readonly digests: StateDigests;
  readonly lives: PeerLives;
  readonly events: DriverEvents;
}

/** What this member's state comes to, as it goes into messages and entries (integrity/). */
export interface StateDigests {
  report(type: number): StateDigest | undefined;
  stamp(): StateDigest | undefined;
}

/** What of the traffic with peers may be relied on (integrity/). */
export interface PeerLives {
  /** For election. */
  readonly mayStand: boolean;
  /** Whether the consensus may have it. */
  takes(message: Message): boolean;
  /** Adds what the peer needs to know; false: it is not to be sent. */
  sends(message: Message): boolean;
}

export class Driver {
  readonly node: RawNode;
  readonly proposals: Proposals;
  readonly reads: ReadRounds;
  readonly #options: DriverOptions;
  readonly #storageQueue: StorageQueue;
  readonly #applyQueue: ApplyQueue;
  readonly #news: CommitNotifier;
  readonly #spares: LazyFollowers;
  readonly #changes: PendingConfChanges;
  readonly #turns: ReadyScheduler;
  #isChangeWaiting = false;
  /** The disk knows of a snapshot beyond all that is to be applied: so all of it is committed. */
  #isSnapshotRecorded = false;
  #isStopped = false;
  /** Since when this leader's own disk or store keeps it from what waits; see `DiskMonitor`. */
  heldSinceMs: number | undefined;
  #idleWaiters: (() => void)[] = [];

  constructor(options: DriverOptions) {
    this.#options = options;
    const { id, storage, entropy, timers, applier } = options;
    this.#nowMs = options.nowMs;
    const epoch = entropy.bytes(8).readBigUInt64BE(0);
    this.node = new RawNode({
      ...ETCD_RAFT_OPTIONS,
      id,
      storage,
      prng: new Prng(entropy.bytes(4).readUInt32BE(0)),
      electionTimeoutTicks: options.electionTicks,
      preVote: options.preVote,
      appliedIndex: storage.applied,
      applyingBytesMax: APPLYING_BYTES_MAX,
      uncommittedBytesMax: UNCOMMITTED_BYTES_MAX,
      inflightBytesMax: INFLIGHT_BYTES_MAX,
      readEpoch: epoch,
      asyncStorageWrites: true,
      gatherCommits: true,
    });
    this.#turns = new ReadyScheduler({
      timers,
      work: () => this.#work(),
      ended: () => this.#checkIdle(),
    });
    const sending = { node: this.node, timers, wake: () => this.wake() };
    this.#news = new CommitNotifier(sending);
    this.#spares = new LazyFollowers({ ...sending, isNewsAwaited: () => this.#news.isAwaited });
    this.#changes = new PendingConfChanges(this.node);
    this.proposals = new Proposals(Number(id & 0xffffn));
    this.reads = new ReadRounds({
      id,
      epoch,
      ask: (context) => this.leader !== NONE && this.node.readIndex(context) === "ok",
      send: (message) => options.network.send(message),
      applied: () => storage.applied,
      term: () => this.term,
    });
    const onBroken = (error: unknown) => this.#broken(error);
    this.#storageQueue = new StorageQueue({
      log: options.log,
      hardState: options.hardState,
      onEntries: (entries) => storage.append(entries),
      install: (snapshot) => options.events.installSnapshot(snapshot),
      deliver: (responses) => this.#written(responses),
      onBroken,
    });
    this.#applyQueue = new ApplyQueue({
      timers,
      proposals: this.proposals,
      applier,
      isHeldBack: () => options.isHeldBack() || options.isApplyHeld(),
      ensureCommit: (index) => this.#ensureCommit(index),
      isHealable: (error) => options.events.damaged(error),
      onBroken,
    });
  }

  get leader(): bigint {
    return this.node.raft.lead;
  }

  get isLeader(): boolean {
    return this.node.raft.role === "leader";
  }

  get term(): number {
    return this.node.raft.term;
  }

  /** All that the consensus has said is on the disk. */
  get isDurable(): boolean {
    return this.#storageQueue.isIdle && !this.node.hasReady();
  }

  /** The log up to here is on the disk. */
  get durableIndex(): number {
    return this.node.raft.log.unstable.offset - 1;
  }

  get committed(): number {
    return this.node.raft.log.committed;
  }

  /** Up to where this member's own log is durable, as its leader part counts it. */
  get ownMatch(): number {
    return this.node.raft.tracker.progress(this.#options.id)?.match ?? 0;
  }

  /** A change of the configuration is applied when the disk knows that it is committed. */
  get isChangeWaiting(): boolean {
    return this.#isChangeWaiting;
  }

  get applied(): number {
    return this.#options.storage.applied;
  }

  tick(): void {
    // Time passes for elections. A member that is to stand in none has to find out all the same
    // that it hears its leader no more: its vote may be the one that another one needs.
    const { mayStand } = this.#options.lives;
    if (this.#isStopped || (!mayStand && this.leader === NONE)) return;
    this.node.tick(mayStand);
    this.wake();
  }

  /** Something was put into `proposals` or `reads`, or changed that they wait for. */
  wake(): void {
    this.#turns.wake();
  }

  /** The store has caught up with what was applied. */
  storeCaughtUp(): void {
    this.#applyQueue.wake();
    this.wake();
  }

  /** Proposed as soon as there is a leader; it is the caller's to stop waiting. */
  proposeConfChange(change: ConfChange): void {
    if (this.#isStopped) return;
    this.#changes.add(change);
    this.wake();
  }

  /** The asker waits no more. */
  dropConfChange(change: ConfChange): void {
    this.#changes.drop(change);
  }

  campaign(): void {
    if (this.#isStopped || !this.#options.lives.mayStand) return;
    this.node.campaign();
    this.wake();
  }

  /** Its host says that the leader's process is gone: no need to wait for the timeout. */
  forgetLeader(): void {
    if (this.#isStopped) return;
    this.node.forgetLeader();
    this.wake();
  }

  transferLeader(to: bigint): void {
    if (this.#isStopped) return;
    this.node.transferLeader(to);
    this.wake();
  }

  receive(message: Message): Receipt {
    if (message.to !== this.#options.id) return "notForMe";
    if (this.#isStopped) return "taken";
    if (!this.#options.lives.takes(message)) return "taken";
    // Its sender finds out, and sends it again: what waits for the disk or the store must not
    // end the member.
    if (message.type === MessageType.APP && this.#isLogFull()) return "taken";
    if (isAnswerToLeader(message.type) && message.term === this.term && this.isLeader) {
      this.#spares.answered(message);
      this.#options.events.digestReported(message.from, message.digest);
    }
    if (message.type === MessageType.PROP) {
      this.#takeForwarded(message);
      return "taken";
    }
    if (message.type === MessageType.READ_INDEX && this.isLeader && message.entries.length === 1) {
      this.#spares.asks(message.from);
      this.reads.addForwarded(message);
    } else {
      this.node.step(message);
    }
    if (isOfSingleWrite(message)) this.#turns.hurry();
    else this.wake();
    return "taken";
  }

  #isLogFull(): boolean {
    const { log, storage } = this.#options;
    return storage.isFull || log.waitingBytes > LOG_WAITING_BYTES_MAX;
  }

  /** Normal entries join the next batch; a change of the configuration goes its own way. */
  #takeForwarded(message: Message): void {
    this.#spares.asks(message.from);
    const isChange = message.entries.some((entry) => entry.type !== EntryType.NORMAL);
    if (isChange) this.#changes.addForwarded(message.entries, this.#nowMs);
    for (const entry of isChange ? [] : message.entries) {
      if (!this.proposals.addForwarded(entry.data, this.#nowMs)) break;
    }
    this.wake();
  }

  /** Forgets the changes that others passed on before `deadlineMs`. */
  expireChanges(deadlineMs: number): void {
    this.#changes.expire(deadlineMs);
  }

  unreachable(id: bigint): void {
    if (this.#isStopped) return;
    this.node.reportUnreachable(id);
    this.wake();
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    if (this.#isStopped) return;
    this.node.reportSnapshot(id, isFailure);
    this.wake();
  }

  /** The consensus has taken a snapshot, with its configuration; it is not the state yet. */
  get hasSnapshot(): boolean {
    return this.node.raft.log.unstable.snapshot !== undefined;
  }

  /** Whether the consensus has taken the snapshot of `index`, which is not the state yet. */
  isInstalling(index: number): boolean {
    return this.node.raft.log.unstable.snapshot?.metadata.index === index;
  }

  /**
   * Settles when the machine has all that was handed to it before a snapshot whose record is in
   * the log. What `isVoid` becomes true of is passed over: a state that is wrong takes nothing
   * more, and another one is about to take its place.
   */
  async allApplied(isVoid: () => boolean): Promise<void> {
    this.#isSnapshotRecorded = true;
    this.#applyQueue.wake();
    while (!this.#applyQueue.isEmpty && !this.#isStopped) {
      if (isVoid()) this.#applyQueue.passOver();
      else await new Promise<void>((resolve) => void this.#options.timers.after(1, resolve));
    }
    this.#isSnapshotRecorded = false;
    // What was passed over does not wait any more.
    this.#isChangeWaiting = false;
  }

  /** Entries that were only on disk are in memory now. */
  entriesLoaded(): void {
    for (const [id] of this.node.status().progress) this.node.resumeSending(id);
    this.wake();
  }

  #work(): void {
    try {
      for (;;) {
        this.#feed();
        this.#news.share();
        if (!this.node.hasReady()) return;
        this.#process(this.node.ready());
      }
    } catch (error) {
      this.#broken(error);
    }
  }

  #feed(): void {
    if (this.reads.isWaiting) this.reads.start(this.#nowMs);
    if (this.leader !== NONE && this.#changes.propose()) {
      this.#spares.resumeAll();
      this.#news.awaitNewest();
    }
    const isWanted = this.proposals.isWaiting || this.#isChangeWaiting;
    if (isWanted && this.isLeader && this.#isBusy()) {
      this.heldSinceMs ??= this.#nowMs;
      return;
    }
    this.heldSinceMs = undefined;
    if (this.leader !== NONE && this.proposals.isWaiting) this.#propose();
  }

  #isBusy(): boolean {
    return !this.#storageQueue.isIdle || this.#options.isHeldBack();
  }

  #propose(): void {
    const batch = this.proposals.take(this.isLeader, errors.NotPrimaryLessor);
    if (batch === undefined) return;
    const { term } = this;
    if (this.isLeader) {
      this.#stamp(batch.data);
      this.#spares.choose();
    }
    const result: StepResult = this.node.proposeBatch(batch.data);
    if (result !== "ok") return this.proposals.giveBack(batch);
    this.proposals.handedOver(batch, term);
    // Who applies for seconds is not heard meanwhile. When all do it at the same time, nobody takes
    // the leader for lost.
    const isLong = batch.own.some(({ request }) => deletesMany(request.operation));
    if (isLong) this.#spares.resumeAll();
    if (isLong || batch.forwarded.length > 0) this.#news.awaitNewest();
  }

  /** One entry of a batch says what the leader's state came to when the batch began. */
  #stamp(data: Buffer[]): void {
    const last = data[data.length - 1] as Buffer;
    const stamp = last.length > STAMPED_BYTES_MAX ? undefined : this.#options.digests.stamp();
    if (stamp !== undefined) data[data.length - 1] = stampEntry(last, stamp);
  }

  /** Monotonic, set by `setNow`: a coarse time will do for retries. */
  #nowMs: number;

  setNow(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  #process(ready: Ready): void {
    for (const evidence of ready.evidence) this.#options.events.evidence(evidence);
    if (ready.softState !== undefined) {
      this.reads.leaderChanged();
      this.#options.events.leadershipChanged();
    }
    for (const state of ready.readStates) this.reads.confirmed(state);
    const { durableCommit } = this.#storageQueue;
    if (ready.hardState !== undefined) this.#news.committed(ready.hardState.commit, durableCommit);
    this.#send(ready.messages);
    for (const message of ready.messages) {
      if (!isStorageMessage(message)) continue;
      if (message.type === MessageType.STORAGE_APPEND) this.#storageQueue.push(message);
      else this.#applyQueue.push(message.entries, () => this.#applied(message.responses));
    }
    if (this.#news.isHeld) this.#storageQueue.syncCommit();
  }

  /** Before the log is written: followers write at the same time. */
  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (isStorageMessage(message)) continue;
      this.#news.limit(message);
      if (message.type === MessageType.SNAP) this.#options.events.sendSnapshot(message);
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
    if (this.proposals.isWaiting) this.wake();
    else this.#turns.hurry();
    this.#news.durable(this.#storageQueue.durableCommit);
    if (this.#isChangeWaiting) this.#applyQueue.wake();
  }

  #applied(responses: readonly Message[]): void {
    this.#deliver(responses);
    this.wake();
  }

  #deliver(responses: readonly Message[]): void {
    if (this.#isStopped) return;
    for (const response of responses) {
      if (response.to === this.#options.id) this.node.deliver(response);
      else this.#transmit(response);
    }
  }

  /** Answers to the leader say what this member's state comes to, and whether anybody reads it. */
  #transmit(message: Message): void {
    const { type } = message;
    if (!this.#options.lives.sends(message)) return;
    if (isAnswerToLeader(type)) {
      message.digest = this.#options.digests.report(type);
      message.isUnread = !this.#options.isRead();
    }
    this.#options.network.send(message);
  }

  #broken(error: unknown): void {
    if (this.#isStopped) return;
    // The member first: whoever is refused by the stop may ask for something at once.
    this.#options.events.broken(error instanceof Error ? error : new Error(String(error)));
    this.stop();
  }

  /** Refuses what waits; nothing is proposed, sent or applied any more. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#turns.stop();
    this.#applyQueue.stop();
    this.refuseAll();
    this.#checkIdle();
  }

  /** Everyone who waits for the cluster's answer is told that none comes. */
  refuseAll(): void {
    this.proposals.refuseAll(errors.Stopped);
    this.reads.refuseAll(errors.Stopped);
  }

  /** Settles when nobody waits, all that is committed is applied, and no write goes on. */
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

/** As far as the message shows: an acknowledgement may be of many. */
function isOfSingleWrite({ type, entries }: Message): boolean {
  return type === MessageType.APP_RESP || (type === MessageType.APP && entries.length <= 1);
}
