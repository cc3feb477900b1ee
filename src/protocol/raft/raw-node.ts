/**
 * The interface through which a member drives Raft. It takes requests and messages, and returns
 * batches of work (`Ready`).
 *
 * The calling code, or driver, runs a loop: it passes incoming messages to `step`, calls `ready()`,
 * does the work, and reports completion with `advance()`. With `asyncStorageWrites`, it instead
 * passes the storage threads' responses to `deliver`, which lets several writes be in flight.
 */
import { assert } from "#base";
import {
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  emptyRaftMessage,
  encodeConfChange,
  encodeConfChangeV2,
  type Entry,
  EntryType,
  type HardState,
  marshal,
  type Message,
  MessageType,
} from "#wire";
import { asConfChangeV2 } from "./conf-change.ts";
import { encodedBytes } from "./log.ts";
import type { Progress } from "./progress.ts";
import { Raft } from "./raft.ts";
import { needsSync, type Ready, sameHardState, type SoftState } from "./ready.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type Evidence,
  NONE,
  type RaftOptions,
  type ReadState,
  type StepResult,
  type StorageMessage,
} from "./types.ts";

/**
 * Shared empty lists for a `Ready` that has no reads or evidence. The node's own empty lists cannot
 * be returned, because the node appends to them later.
 */
const NO_READS: readonly ReadState[] = Object.freeze([]);
const NO_EVIDENCE: readonly Evidence[] = Object.freeze([]);

/** An initial member of a new cluster. `context` is stored with it (in etcd, the member's JSON). */
export interface BootstrapPeer {
  readonly id: bigint;
  readonly context: Buffer;
}

export interface NodeStatus {
  readonly id: bigint;
  readonly softState: SoftState;
  readonly hardState: HardState;
  readonly applied: number;
  readonly lastIndex: number;
  readonly leadTransferee: bigint;
  /** Each member's replication progress, sorted by ID. Empty unless this node is the leader. */
  readonly progress: readonly (readonly [bigint, Progress])[];
}

export class RawNode {
  readonly raft: Raft;
  readonly #isAsync: boolean;
  #lastSoftState: SoftState;
  #lastHardState: HardState;
  /** Messages that this node has sent to itself. They are processed when `advance()` is called. */
  #stepsOnAdvance: Message[] = [];
  #isReadyOut = false;

  constructor(options: RaftOptions) {
    this.raft = new Raft(options);
    this.#isAsync = options.asyncStorageWrites === true;
    this.#lastSoftState = this.raft.softState;
    this.#lastHardState = this.raft.hardState;
    // This comes last, so that the first Ready saves the recovered commit index.
    this.raft.recoverCommit();
  }

  /**
   * Writes the first entries of a new cluster: one committed change per initial member, in the
   * order given (RA-06). Every initial member must pass the same list, sorted by ID.
   */
  bootstrap(peers: readonly BootstrapPeer[]): void {
    assert(peers.length > 0, "raw node: bootstrap needs at least one member");
    const changes = peers.map((peer) => {
      const change = { id: 0n, type: 0, nodeId: peer.id, context: peer.context };
      return { change, data: marshal(encodeConfChange, change) };
    });
    const entries = changes.map(({ data }, at) => {
      return { type: EntryType.CONF_CHANGE, term: 1, index: at + 1, data };
    });
    this.#lastHardState = { term: 0, vote: NONE, commit: 0 };
    this.raft.bootstrap(
      entries,
      changes.map(({ change }) => asConfChangeV2(change)),
    );
  }

  tick(mayCampaign = true): void {
    this.raft.tick(mayCampaign);
  }

  /** Sends heartbeats now, if this node leads. */
  sendHeartbeats(): void {
    this.#local(MessageType.BEAT);
  }

  /** Starts an election now. */
  campaign(): void {
    this.#local(MessageType.HUP);
  }

  /** Proposes one entry, and takes ownership of `data`. */
  propose(data: Buffer): StepResult {
    return this.proposeBatch([data]);
  }

  /**
   * Proposes entries in order; all are accepted or none. With `isBound`, they may enter the log
   * only in the current term.
   */
  proposeBatch(data: readonly Buffer[], isBound = false): StepResult {
    const entries = new Array<Entry>(data.length);
    for (let at = 0; at < data.length; at += 1) {
      const bytes = data[at] as Buffer;
      entries[at] = { type: EntryType.NORMAL, term: 0, index: 0, data: bytes };
    }
    return this.proposeEntries(entries, isBound);
  }

  proposeConfChange(change: ConfChange): StepResult {
    const data = marshal(encodeConfChange, change);
    return this.proposeEntries([{ type: EntryType.CONF_CHANGE, term: 0, index: 0, data }]);
  }

  proposeConfChangeV2(change: ConfChangeV2): StepResult {
    const data = marshal(encodeConfChangeV2, change);
    return this.proposeEntries([{ type: EntryType.CONF_CHANGE_V2, term: 0, index: 0, data }]);
  }

  /**
   * Proposes prepared entries. The message has this node as its sender, so that the leader accepts
   * it when a follower forwards it.
   */
  proposeEntries(entries: Entry[], isBound = false): StepResult {
    const message = emptyRaftMessage();
    message.type = MessageType.PROP;
    message.from = this.raft.id;
    message.entries = entries;
    // On a follower, mark the proposal as valid only in the current term. A leader needs no mark,
    // because it appends the proposal at once.
    if (isBound && this.raft.role === "follower") {
      message.type = MessageType.BOUND_PROP;
      message.logTerm = this.raft.term;
    }
    return this.raft.step(message);
  }

  /**
   * Applies a configuration change. Call it for each committed change, in order. The driver may
   * modify or cancel the change first.
   */
  applyConfChange(change: ConfChange | ConfChangeV2): {
    confState: ConfState;
    refusal: string | undefined;
  } {
    return this.raft.applyConfChange("changes" in change ? change : asConfChangeV2(change));
  }

  /** Asks for an index at which a read is linearizable; it comes as a ReadState with `context`. */
  readIndex(context: Buffer): StepResult {
    const message = emptyRaftMessage();
    message.type = MessageType.READ_INDEX;
    message.from = this.raft.id;
    message.entries = [{ type: EntryType.NORMAL, term: 0, index: 0, data: context }];
    return this.raft.step(message);
  }

  transferLeader(transferee: bigint): StepResult {
    const message = emptyRaftMessage();
    message.type = MessageType.TRANSFER_LEADER;
    message.from = transferee;
    return this.raft.step(message);
  }

  /** Discards the vote and acknowledgements that a member sent before it restarted. */
  forgetPromises(id: bigint): void {
    this.raft.forgetPromises(id);
  }

  /** Becomes a follower if `term` is later than its own, as for a peer's message of that term. */
  enterTerm(term: number): void {
    if (term > this.raft.term) this.raft.becomeFollower(term, NONE);
  }

  /** Forgets the current leader, so that this node can grant votes immediately. */
  forgetLeader(): void {
    this.#local(MessageType.FORGET_LEADER);
  }

  /** Reports that the last message to a member could not be sent. */
  reportUnreachable(id: bigint): void {
    this.#local(MessageType.UNREACHABLE, id);
  }

  /**
   * Whether the commit index has advanced and has not yet been sent to all members (see the
   * `gatherCommits` option).
   */
  get hasUnsharedCommit(): boolean {
    return this.raft.hasUnsharedCommit;
  }

  /** Sends the commit index to members that have not been told that `index` is committed. */
  shareCommit(index = this.raft.log.committed): void {
    this.raft.shareCommit(index);
  }

  /**
   * Resends the commit index to followers. The driver may withhold a commit from followers by
   * lowering the commit index in outgoing messages, and calls this when it stops doing so. `index`
   * is the first index whose commit was withheld.
   */
  tellCommitAgain(index: number): void {
    this.raft.tellCommitAgain(index);
  }

  /**
   * Resumes sending appends to member `id`. Call it when storage has loaded from disk the entries
   * that it had reported as "pending".
   */
  resumeSending(id: bigint): void {
    this.raft.resumeSending(id);
  }

  /** Reports whether a snapshot reached a member. Must be called for each snapshot sent. */
  reportSnapshot(id: bigint, isFailure: boolean): void {
    const message = emptyRaftMessage();
    message.type = MessageType.SNAP_STATUS;
    message.from = id;
    message.reject = isFailure;
    this.raft.step(message);
  }

  #local(type: number, from: bigint = this.raft.id): void {
    const message = emptyRaftMessage();
    message.type = type;
    message.from = from;
    this.raft.step(message);
  }

  /** Steps a message from a peer. Never throws, whatever its content. */
  step(message: Message): StepResult {
    if (isLocalType(message.type)) return "localMessage";
    if (message.from === this.raft.id || message.from === APPEND_THREAD) return "localMessage";
    if (message.from === APPLY_THREAD) return "localMessage";
    if (message.from === NONE || !hasPlausibleNumbers(message)) return "malformed";
    if (message.term === 0 && !mayLackTerm(message.type)) return "malformed";
    if (isResponse(message.type) && this.raft.tracker.progress(message.from) === undefined) {
      return "peerNotFound";
    }
    return this.raft.step(message);
  }

  /**
   * Processes a response that was held back until an asynchronous write or apply had finished.
   * `response` must come from `StorageMessage.responses`, and be addressed to this node.
   */
  deliver(response: Message): StepResult {
    assert(
      response.to === this.raft.id,
      "raw node: a delivered message must be addressed to this node",
    );
    const isFromThread = response.from === APPEND_THREAD || response.from === APPLY_THREAD;
    if (!isFromThread && response.from !== this.raft.id) return "localMessage";
    if (!isFromThread && this.raft.tracker.progress(this.raft.id) === undefined) {
      return "peerNotFound";
    }
    return this.raft.step(response);
  }

  /** Whether `ready()` would return any work. */
  hasReady(): boolean {
    const { raft } = this;
    const { log } = raft;
    if (raft.messages.length > 0 || raft.messagesAfterAppend.length > 0) return true;
    if (raft.readStates.length > 0 || raft.evidence.length > 0) return true;
    if (log.unstable.hasNextEntries || log.hasNextCommitted(!this.#isAsync)) return true;
    if (log.unstable.nextSnapshot() !== undefined) return true;
    return this.#hasNewHardState() || this.#hasNewSoftState();
  }

  #hasNewHardState(): boolean {
    const { raft } = this;
    const last = this.#lastHardState;
    return last.commit !== raft.log.committed || last.term !== raft.term || last.vote !== raft.vote;
  }

  #hasNewSoftState(): boolean {
    return (
      this.#lastSoftState.lead !== this.raft.lead || this.#lastSoftState.role !== this.raft.role
    );
  }

  /**
   * Returns all pending work, which the caller must carry out. In synchronous mode, `advance()`
   * must be called before the next `ready()`.
   */
  ready(): Ready {
    assert(!this.#isReadyOut, "raw node: ready called again before advance");
    const { raft } = this;
    const { log } = raft;
    const hardState = raft.hardState;
    const isHardStateNew = !sameHardState(hardState, this.#lastHardState);
    const entries = log.unstable.nextEntries();
    const messages = raft.messages;
    const afterAppend = raft.messagesAfterAppend;
    const ready: Ready = {
      softState: this.#hasNewSoftState() ? raft.softState : undefined,
      hardState: isHardStateNew ? hardState : undefined,
      readStates: raft.readStates.length === 0 ? NO_READS : raft.readStates,
      entries,
      snapshot: log.unstable.nextSnapshot(),
      committedEntries: log.nextCommitted(!this.#isAsync),
      messages,
      mustSync: needsSync(this.#lastHardState, hardState, entries.length),
      evidence: raft.evidence.length === 0 ? NO_EVIDENCE : raft.evidence,
    };
    raft.messages = [];
    raft.messagesAfterAppend = [];
    if (raft.readStates.length > 0) raft.readStates = [];
    if (raft.evidence.length > 0) raft.evidence = [];
    if (this.#isAsync) this.#addStorageMessages(ready, afterAppend);
    else this.#planAdvance(ready, afterAppend);
    this.#accept(ready, hardState);
    return ready;
  }

  #accept(ready: Ready, hardState: HardState): void {
    const { log } = this.raft;
    if (ready.softState !== undefined) this.#lastSoftState = ready.softState;
    this.#lastHardState = hardState;
    log.unstable.acceptInProgress();
    const last = ready.committedEntries.at(-1);
    if (last === undefined) return;
    log.acceptApplying(last.index, encodedBytes(ready.committedEntries), !this.#isAsync);
  }

  /** Adds messages for peers to the Ready, and keeps those for this node until `advance()`. */
  #planAdvance(ready: Ready, afterAppend: readonly Message[]): void {
    for (const message of afterAppend) {
      if (message.to === this.raft.id) this.#stepsOnAdvance.push(message);
      else ready.messages.push(message);
    }
    const appended = this.#appendDone(ready);
    if (appended !== undefined) this.#stepsOnAdvance.push(appended);
    if (ready.committedEntries.length > 0) this.#stepsOnAdvance.push(this.#applyDone(ready));
    this.#isReadyOut = true;
  }

  /** Reports the last Ready as written, sent and applied. Not used with `asyncStorageWrites`. */
  advance(): void {
    assert(!this.#isAsync, "raw node: advance has no meaning with asynchronous storage writes");
    this.#isReadyOut = false;
    const steps = this.#stepsOnAdvance;
    this.#stepsOnAdvance = [];
    for (const message of steps) this.raft.step(message);
  }

  #addStorageMessages(ready: Ready, afterAppend: Message[]): void {
    const { hardState, entries, snapshot } = ready;
    const hasWrite = hardState !== undefined || entries.length > 0 || snapshot !== undefined;
    if (hasWrite || afterAppend.length > 0) {
      // Attach the vote and append responses to this write, to be sent when it is durable. Writes
      // complete in order, so all earlier writes are durable by then too.
      const done = this.#appendDone(ready);
      if (done !== undefined) afterAppend.push(done);
      const message = this.#storageMessage(MessageType.STORAGE_APPEND, APPEND_THREAD, afterAppend);
      message.entries = entries;
      message.snapshot = snapshot;
      if (hardState !== undefined) {
        message.term = hardState.term;
        message.vote = hardState.vote;
        message.commit = hardState.commit;
      }
      ready.messages.push(message);
    }
    if (ready.committedEntries.length > 0) {
      const responses = [this.#applyDone(ready)];
      const message = this.#storageMessage(MessageType.STORAGE_APPLY, APPLY_THREAD, responses);
      message.entries = ready.committedEntries;
      ready.messages.push(message);
    }
  }

  #storageMessage(type: number, to: bigint, responses: Message[]): StorageMessage {
    const message = emptyRaftMessage() as StorageMessage;
    message.type = type;
    message.to = to;
    message.from = this.raft.id;
    message.responses = responses;
    return message;
  }

  /**
   * Builds the response to a disk write, which marks all currently unstable entries as durable.
   * Raft ignores the response if the term has changed meanwhile, since the entries may have been
   * replaced. The entries must still be marked eventually, so every write gets such a response
   * while any entry is unstable, even a write that adds no entries.
   */
  #appendDone(ready: Ready): Message | undefined {
    const { raft } = this;
    const { unstable } = raft.log;
    if (unstable.entries.length === 0 && ready.snapshot === undefined) return undefined;
    const message = emptyRaftMessage();
    message.type = MessageType.STORAGE_APPEND_RESP;
    message.to = raft.id;
    message.from = APPEND_THREAD;
    message.term = raft.term;
    message.snapshot = ready.snapshot;
    if (unstable.entries.length > 0) {
      message.index = raft.log.lastIndex();
      message.logTerm = raft.log.lastTerm();
    }
    return message;
  }

  #applyDone(ready: Ready): Message {
    const message = emptyRaftMessage();
    message.type = MessageType.STORAGE_APPLY_RESP;
    message.to = this.raft.id;
    message.from = APPLY_THREAD;
    message.entries = ready.committedEntries;
    return message;
  }

  status(): NodeStatus {
    const { raft } = this;
    const { tracker } = raft;
    const ids = raft.role === "leader" ? tracker.ids : [];
    return {
      id: raft.id,
      softState: raft.softState,
      hardState: raft.hardState,
      applied: raft.log.applied,
      lastIndex: raft.log.lastIndex(),
      leadTransferee: raft.leadTransferee,
      progress: ids.map((id) => [id, tracker.progress(id) as Progress] as const),
    };
  }
}

function isLocalType(type: number): boolean {
  switch (type) {
    case MessageType.HUP:
    case MessageType.BEAT:
    case MessageType.UNREACHABLE:
    case MessageType.SNAP_STATUS:
    case MessageType.CHECK_QUORUM:
    case MessageType.STORAGE_APPEND:
    case MessageType.STORAGE_APPEND_RESP:
    case MessageType.STORAGE_APPLY:
    case MessageType.STORAGE_APPLY_RESP:
    case MessageType.FORGET_LEADER:
      return true;
    default:
      return false;
  }
}

function isResponse(type: number): boolean {
  switch (type) {
    case MessageType.APP_RESP:
    case MessageType.VOTE_RESP:
    case MessageType.HEARTBEAT_RESP:
    case MessageType.READ_INDEX_RESP:
    case MessageType.PRE_VOTE_RESP:
      return true;
    default:
      return false;
  }
}

/**
 * Upper bound on the terms and indexes accepted from peers. No real value gets this large, and
 * incrementing a larger number would soon lose precision.
 */
const PLAUSIBLE_MAX = 2 ** 52;

function hasPlausibleNumbers(message: Message): boolean {
  if (message.term > PLAUSIBLE_MAX || message.logTerm > PLAUSIBLE_MAX) return false;
  if (message.index > PLAUSIBLE_MAX || message.rejectHint > PLAUSIBLE_MAX) return false;
  const metadata = message.snapshot?.metadata;
  return metadata === undefined || metadata.index <= PLAUSIBLE_MAX;
}

/** Whether this message type may have term 0, as requests forwarded to the leader do. */
function mayLackTerm(type: number): boolean {
  return (
    type === MessageType.PROP ||
    type === MessageType.READ_INDEX ||
    type === MessageType.TRANSFER_LEADER
  );
}
