/**
 * The Raft state machine of one member: terms, elections, replication and commitment.
 *
 * Input comes through `step` and `tick`. Output accumulates in public fields that raw-node.ts
 * collects. It is deterministic: no clock, promise or I/O. Behavior matches etcd's raft 3.7,
 * checked against its scenario files.
 *
 * Bad input from a peer is rejected or reported as Evidence; asserts only guard against our own
 * bugs. "thesis" refers to sections of Ongaro's dissertation.
 *
 * It deliberately differs from etcd's in these ways. Even a single voter waits for its term's first
 * entry before it serves reads, because the commit index is not synced. A follower does not respond
 * to an append that only raises its commit index. A probe carries little data, so that its repeats
 * cannot fill a slow link. Votes carry the commit index, so that a membership change spreads
 * without a leader. A follower answers its own leader's vote request at once, because that leader
 * has stepped down.
 */
import { assert, type Prng } from "#base";
import {
  type ConfChangeV2,
  type ConfState,
  decodeConfChange,
  decodeConfChangeV2,
  emptyRaftMessage,
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  sizeEntry,
  type Snapshot,
} from "#wire";
import {
  applyConfChange,
  asConfChangeV2,
  type Config,
  configOf,
  isJoint,
  leavesJoint,
} from "./conf-change.ts";
import { type LogEntries, payloadBytes, RaftLog } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { VoteResult } from "./quorum.ts";
import { ReadOnly } from "./read-only.ts";
import type { SoftState } from "./ready.ts";
import { Tracker } from "./tracker.ts";
import {
  type Evidence,
  EVIDENCE_MAX,
  NONE,
  PENDING_READS_MAX,
  type RaftOptions,
  type ReadState,
  type RaftRole,
  type StepResult,
} from "./types.ts";

/**
 * A probe is sent again at each heartbeat response until it is answered. Copies of a whole backlog
 * would fill a slow link, so a probe carries at most this much, or one entry.
 */
const PROBE_BYTES_MAX = 4_096;

/**
 * Marks a vote request as part of a leadership transfer. Voters consider such a request even if
 * they have recently heard from their leader.
 */
export const TRANSFER_CONTEXT = Buffer.from("CampaignTransfer");
const EMPTY = Buffer.alloc(0);
const NOBODY: ReadonlySet<bigint> = new Set();
/** Page size when scanning the unapplied log for configuration changes. */
const SCAN_PAGE_BYTES = 1024 * 1024;

type Campaign = "preElection" | "election" | "transfer";

export class Raft {
  readonly id: bigint;
  readonly log: RaftLog;
  readonly tracker: Tracker;

  /**
   * The current term. It never decreases, and is made durable before any response of this term is
   * sent (thesis 3.8).
   */
  term = 0;
  /** Whom this member voted for in `term`. Durable like the term. */
  vote: bigint = NONE;
  role: RaftRole = "follower";
  lead: bigint = NONE;
  /** Target of a leadership transfer. While it is set, proposals are dropped (thesis 3.10). */
  leadTransferee: bigint = NONE;

  /** Messages that may be sent immediately. */
  messages: Message[] = [];
  /** Vote and append responses, which may be sent only once all earlier state is durable. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];
  /**
   * Whether the commit index has advanced and is waiting to be sent with the next append (see the
   * `gatherCommits` option).
   */
  hasUnsharedCommit = false;
  evidence: Evidence[] = [];

  readonly #options: RaftOptions;
  readonly #prng: Prng;
  readonly #checkQuorum: boolean;
  readonly #isLeaseBased: boolean;
  readonly #uncommittedBytesMax: number;
  readonly #pendingReadsMax: number;
  readonly #readOnly: ReadOnly;
  /** Reads that came before this leader committed an entry of its term. */
  #earlyReads: Message[] = [];
  /** Index of the newest configuration change in the log that may not be applied yet. */
  #pendingConfIndex = 0;
  /** Payload bytes of the leader's uncommitted tail; an estimate that may be low after restarts. */
  #uncommittedBytes = 0;
  #electionElapsed = 0;
  #heartbeatElapsed = 0;
  #randomizedTimeout = 0;

  constructor(options: RaftOptions) {
    checkOptions(options);
    this.#options = options;
    this.#prng = options.prng;
    this.id = options.id;
    this.#checkQuorum = options.checkQuorum === true;
    this.#isLeaseBased = options.readOnly === "leaseBased";
    this.#uncommittedBytesMax = options.uncommittedBytesMax || Number.POSITIVE_INFINITY;
    this.#pendingReadsMax = options.pendingReadsMax ?? PENDING_READS_MAX;
    this.log = new RaftLog(options.storage, options.applyingBytesMax || options.appendBytesMax);
    this.tracker = new Tracker({
      inflightMessagesMax: options.inflightMessagesMax,
      inflightBytesMax: options.inflightBytesMax ?? 0,
    });
    this.#readOnly = new ReadOnly({
      id: options.id,
      epoch: options.readEpoch,
      pendingMax: this.#pendingReadsMax,
    });
    this.#restoreState();
    this.becomeFollower(this.term, NONE);
  }

  #restoreState(): void {
    const { hardState, confState } = this.#options.storage.initialState();
    const config = configOf(confState);
    assert(config !== undefined, "raft: the stored configuration is valid", {
      id: String(this.id),
    });
    this.tracker.switchTo(config, NOBODY, this.#nextForNewMembers());
    this.term = hardState.term;
    this.vote = hardState.vote;
    const lastIndex = this.log.lastIndex();
    if (hardState.commit > lastIndex) {
      // The log ends before the saved commit index, so something outside Raft truncated it. Report
      // that, because running on the shorter log would lose acknowledged entries.
      const commit = hardState.commit;
      this.#report({ kind: "commitBeyondLog", from: this.id, commit, lastIndex });
    }
    this.log.commitTo(Math.min(hardState.commit, lastIndex));
    const applied = this.#options.appliedIndex ?? 0;
    if (applied > this.log.applied) {
      // Raise the commit index to the applied index. An applied entry must have been committed,
      // even if the saved commit index is lower.
      this.log.commitTo(Math.min(applied, lastIndex));
      this.log.appliedTo(Math.min(applied, this.log.committed), 0);
    }
  }

  /**
   * Commits the second-last configuration change in the log, which must have been committed before
   * a leader accepted the last one. Call it after a restart: a torn write can keep entries and lose
   * the commit index that came with them. The member would then campaign with voters that are two
   * changes old, whose quorum need not overlap the current one.
   */
  recoverCommit(): void {
    if (this.#options.disableConfChangeValidation === true) return;
    const { log } = this;
    const hi = log.lastIndex() + 1;
    let lastChange = 0;
    for (let lo = log.committed + 1; lo < hi;) {
      const page = log.slice(lo, hi, SCAN_PAGE_BYTES);
      assert(typeof page !== "string", "raft: storage must keep uncommitted entries");
      for (const { index } of page.filter(isConfChange)) {
        log.commitTo(lastChange);
        lastChange = index;
      }
      lo += page.length;
    }
  }

  get softState(): SoftState {
    return { lead: this.lead, role: this.role };
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  /** How many ticks this node waits without hearing from a leader before it campaigns. */
  get randomizedElectionTimeoutTicks(): number {
    return this.#randomizedTimeout;
  }

  /** Overrides the random timeout, for tests and simulations. */
  set randomizedElectionTimeoutTicks(ticks: number) {
    this.#randomizedTimeout = ticks;
  }

  /** On a leader: upper bound for the index of the newest configuration change; 0 = none. */
  get pendingConfIndex(): number {
    return this.#pendingConfIndex;
  }

  get pendingReadCount(): number {
    return this.#readOnly.pendingCount + this.#earlyReads.length;
  }

  get uncommittedBytes(): number {
    return this.#uncommittedBytes;
  }

  /** Whether this member may campaign: it is a voter and has no snapshot pending. */
  get isPromotable(): boolean {
    const progress = this.tracker.progress(this.id);
    return (
      progress !== undefined && !progress.isLearner && this.log.unstable.snapshot === undefined
    );
  }

  /* Time */

  /**
   * Advances time by one tick. If `mayCampaign` is false, an election timeout only makes this
   * member forget its leader, instead of starting an election.
   */
  tick(mayCampaign = true): void {
    if (this.role === "leader") this.#tickLeader();
    else this.#tickElection(mayCampaign);
  }

  /**
   * Whether the leader has been silent for a whole election timeout. This can be true only on a
   * member that cannot campaign, such as a learner: a voter forgets its leader at that point.
   */
  get isLeaderOverdue(): boolean {
    const isFollowing = this.role === "follower" && this.lead !== NONE;
    return isFollowing && this.#electionElapsed >= this.#randomizedTimeout;
  }

  #tickElection(mayCampaign: boolean): void {
    this.#electionElapsed += 1;
    if (!this.isPromotable || this.#electionElapsed < this.#randomizedTimeout) return;
    this.#electionElapsed = 0;
    this.step(this.#local(mayCampaign ? MessageType.HUP : MessageType.FORGET_LEADER));
  }

  #tickLeader(): void {
    this.#heartbeatElapsed += 1;
    this.#electionElapsed += 1;
    if (this.#electionElapsed >= this.#options.electionTimeoutTicks) {
      this.#electionElapsed = 0;
      if (this.#checkQuorum) this.step(this.#local(MessageType.CHECK_QUORUM));
      // Abort a transfer that did not finish within an election timeout (thesis 3.10).
      if (this.#isLeader()) this.leadTransferee = NONE;
    }
    if (!this.#isLeader() || this.#heartbeatElapsed < this.#options.heartbeatTimeoutTicks) return;
    this.#heartbeatElapsed = 0;
    this.step(this.#local(MessageType.BEAT));
  }

  /**
   * Whether this node is the leader. It is a method so that TypeScript does not narrow `role`
   * across a `step` that may change the role.
   */
  #isLeader(): boolean {
    return this.role === "leader";
  }

  #local(type: number): Message {
    const message = emptyRaftMessage();
    message.type = type;
    message.from = this.id;
    return message;
  }

  /* Roles */

  becomeFollower(term: number, lead: bigint): void {
    this.#reset(term);
    this.role = "follower";
    this.lead = lead;
  }

  #becomePreCandidate(): void {
    // A pre-vote changes neither term nor vote (thesis 9.6).
    this.tracker.resetVotes();
    this.lead = NONE;
    this.role = "preCandidate";
  }

  #becomeCandidate(): void {
    this.#reset(this.term + 1);
    this.vote = this.id;
    this.role = "candidate";
  }

  #becomeLeader(): void {
    assert(this.role === "candidate", "raft: only a candidate may become leader");
    this.#reset(this.term);
    this.role = "leader";
    this.lead = this.id;
    const own = this.tracker.progress(this.id);
    assert(own !== undefined, "raft: the leader must be in the configuration");
    own.becomeReplicate();
    own.isRecentlyActive = true;
    // The log's tail may hold a configuration change, so refuse new ones until it is applied.
    this.#pendingConfIndex = this.log.lastIndex();
    // An empty entry of the new term commits the entries of earlier terms (thesis 3.6.2, RA-07).
    this.#appendEntries([{ type: EntryType.NORMAL, term: 0, index: 0, data: EMPTY }], 0);
  }

  #reset(term: number): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = NONE;
    }
    this.lead = NONE;
    this.leadTransferee = NONE;
    this.#electionElapsed = 0;
    this.#heartbeatElapsed = 0;
    const timeout = this.#options.electionTimeoutTicks;
    this.#randomizedTimeout = timeout + this.#prng.below(timeout);
    this.tracker.resetVotes();
    const lastIndex = this.log.lastIndex();
    for (const id of this.tracker.ids) {
      const progress = this.tracker.progress(id) as Progress;
      progress.restart(id === this.id ? lastIndex : 0, lastIndex + 1);
    }
    this.#pendingConfIndex = 0;
    this.#uncommittedBytes = 0;
    this.#readOnly.reset(term);
    this.#earlyReads = [];
  }

  #report(evidence: Evidence): void {
    if (this.evidence.length < EVIDENCE_MAX) this.evidence.push(evidence);
  }

  /**
   * Discards the vote and acknowledgements received from member `id`, which may have lost them in a
   * restart. They count again once the member resends them.
   */
  forgetPromises(id: bigint): void {
    if (id === this.id) return;
    this.tracker.forgetVote(id);
    if (this.role === "leader") this.tracker.progress(id)?.forget();
  }

  /* Messages in */

  /** Processes a message from a peer or from this node itself. No peer's message makes it throw. */
  step(message: Message): StepResult {
    if (message.commit > this.log.committed && isVoteMessage(message.type))
      this.#learnCommit(message);
    if (message.term > this.term && !this.#handleHigherTerm(message)) return "ok";
    if (message.term !== 0 && message.term < this.term) {
      this.#answerLowerTerm(message);
      return "ok";
    }
    switch (message.type) {
      case MessageType.HUP:
        this.#hup(this.#options.preVote === true ? "preElection" : "election");
        return "ok";
      case MessageType.STORAGE_APPEND_RESP:
        if (message.index !== 0) this.log.unstable.stableTo(message.index, message.logTerm);
        if (message.snapshot !== undefined) this.#snapshotApplied(message.snapshot);
        return "ok";
      case MessageType.STORAGE_APPLY_RESP:
        this.#entriesApplied(message.entries);
        return "ok";
      case MessageType.VOTE:
      case MessageType.PRE_VOTE:
        this.#answerVoteRequest(message);
        return "ok";
      default:
        return this.#stepRole(message);
    }
  }

  /**
   * Adopts the commit index in a vote message, if our log has the entry at the message's `index`
   * and `logTerm`. This is safe because our log then equals the sender's log up to that entry.
   */
  #learnCommit({ commit, index, logTerm }: Message): void {
    if (this.#options.commitInVotes !== true || this.role === "leader") return;
    if (!this.log.matchesTerm(index, logTerm)) return;
    this.log.commitTo(Math.min(commit, index));
    // If a configuration change is now committed but not yet applied, abort any campaign. Its votes
    // would be counted against an outdated set of voters.
    if (this.role !== "follower" && this.#hasUnappliedConfChange()) {
      this.becomeFollower(this.term, NONE);
    }
  }

  /**
   * Adds our commit index to a vote request or response, so that the receiver can learn of commits
   * while there is no leader. Does nothing unless our log has the entry at `index` and `logTerm`.
   */
  #addCommit(message: Message, index: number, logTerm: number): void {
    // A leader does not add its commit index here, because it controls when commits are announced,
    // and does so through appends.
    if (this.#options.commitInVotes !== true || this.role === "leader") return;
    if (!this.log.matchesTerm(index, logTerm)) return;
    message.index = index;
    message.logTerm = logTerm;
    message.commit = Math.min(this.log.committed, index);
  }

  #stepRole(message: Message): StepResult {
    switch (this.role) {
      case "leader":
        return this.#stepLeader(message);
      case "preCandidate":
      case "candidate":
        return this.#stepCandidate(message);
      default:
        return this.#stepFollower(message);
    }
  }

  /** Handles a message with a higher term. Returns false if the message must be ignored. */
  #handleHigherTerm(message: Message): boolean {
    const { type } = message;
    if (type === MessageType.VOTE || type === MessageType.PRE_VOTE) {
      // Ignore vote requests while our leader is active, so that a member that rejoins after a
      // partition cannot depose the leader (thesis 4.2.3). Unlike in etcd, the leader's own request
      // counts: it has stepped down, and its last heartbeats may only have arrived late.
      const isLeaseValid =
        this.#checkQuorum &&
        this.lead !== NONE &&
        this.lead !== message.from &&
        this.#electionElapsed < this.#options.electionTimeoutTicks;
      if (isLeaseValid && !message.context.equals(TRANSFER_CONTEXT)) return false;
    }
    // A pre-vote and a granted pre-vote response carry a future term, which is not adopted.
    if (type === MessageType.PRE_VOTE) return true;
    if (type === MessageType.PRE_VOTE_RESP && !message.reject) return true;
    this.becomeFollower(message.term, isFromLeader(type) ? message.from : NONE);
    return true;
  }

  #answerLowerTerm(message: Message): void {
    const { type } = message;
    const fromLeader = type === MessageType.HEARTBEAT || type === MessageType.APP;
    if (fromLeader && (this.#checkQuorum || this.#options.preVote === true)) {
      // Tell the stale leader our higher term, which makes it step down and adopt that term.
      // Otherwise a member whose term ran ahead during a partition would be stuck: it cannot follow
      // that leader, and its own vote requests are ignored.
      this.#send(this.#message(MessageType.APP_RESP, message.from));
    } else if (type === MessageType.PRE_VOTE) {
      // Reject the stale pre-vote with our term, which its sender would otherwise never learn.
      const response = this.#message(MessageType.PRE_VOTE_RESP, message.from);
      response.term = this.term;
      response.reject = true;
      this.#send(response);
    } else if (type === MessageType.STORAGE_APPEND_RESP && message.snapshot !== undefined) {
      // A disk write that began in an earlier term has finished. Accept its snapshot, which is
      // committed state and stays valid. Do not mark its entries as durable, because they may have
      // been replaced since. A later write will report which entries are durable.
      this.#snapshotApplied(message.snapshot);
    }
  }

  #answerVoteRequest(message: Message): void {
    const isPreVote = message.type === MessageType.PRE_VOTE;
    // A vote is possible if it repeats our vote, if we have neither a vote nor a leader in this
    // term, or if this is a pre-vote for a future term.
    const canVote =
      this.vote === message.from ||
      (this.vote === NONE && this.lead === NONE) ||
      (isPreVote && message.term > this.term);
    const grants = canVote && this.log.isUpToDate(message.index, message.logTerm);
    // Learners vote too, because they may have been promoted without knowing it yet.
    const type = isPreVote ? MessageType.PRE_VOTE_RESP : MessageType.VOTE_RESP;
    const response = this.#message(type, message.from);
    response.reject = !grants;
    // A granted pre-vote carries the future term; otherwise the candidate would ignore it.
    response.term = grants ? message.term : this.term;
    this.#addCommit(response, message.index, message.logTerm);
    this.#send(response);
    if (grants && !isPreVote) {
      this.#electionElapsed = 0;
      this.vote = message.from;
    }
  }

  #stepLeader(message: Message): StepResult {
    switch (message.type) {
      case MessageType.BEAT:
        this.#broadcastHeartbeat(this.#readOnly.heartbeatContext());
        return "ok";
      case MessageType.CHECK_QUORUM:
        this.#checkQuorumActive();
        return "ok";
      case MessageType.PROP:
        return this.#propose(message);
      case MessageType.READ_INDEX:
        return this.#readIndex(message);
      case MessageType.FORGET_LEADER:
        return "ok";
      case MessageType.APP:
      case MessageType.HEARTBEAT:
      case MessageType.SNAP:
        this.#report({ kind: "secondLeader", from: message.from, term: message.term });
        return "ok";
      default:
    }
    const progress = this.tracker.progress(message.from);
    if (progress === undefined) return "ok";
    switch (message.type) {
      case MessageType.APP_RESP:
        return this.#onAppendResponse(message, progress);
      case MessageType.HEARTBEAT_RESP:
        this.#onHeartbeatResponse(message, progress);
        return "ok";
      case MessageType.SNAP_STATUS:
        this.#onSnapshotStatus(progress, message.reject);
        return "ok";
      case MessageType.UNREACHABLE:
        // Pipelined appends were probably lost, so probe for what arrived.
        if (progress.state === "replicate") progress.becomeProbe();
        return "ok";
      case MessageType.TRANSFER_LEADER:
        this.#transferLeader(message.from, progress);
        return "ok";
      default:
        return "ok";
    }
  }

  #stepCandidate(message: Message): StepResult {
    switch (message.type) {
      case MessageType.PROP:
        return "proposalDropped";
      case MessageType.APP:
      case MessageType.HEARTBEAT:
      case MessageType.SNAP:
        // Another node won this term's election.
        this.becomeFollower(message.term, message.from);
        return this.#fromLeader(message);
      case MessageType.PRE_VOTE_RESP:
        // A grant names the term that it is for. A delayed one can be for an earlier campaign.
        if (!message.reject && message.term !== this.term + 1) return "ok";
        if (this.role === "preCandidate") this.#countVote(message);
        return "ok";
      case MessageType.VOTE_RESP:
        if (this.role === "candidate") this.#countVote(message);
        return "ok";
      case MessageType.READ_INDEX:
        return "proposalDropped";
      default:
        return "ok";
    }
  }

  #stepFollower(message: Message): StepResult {
    switch (message.type) {
      case MessageType.PROP:
      case MessageType.BOUND_PROP:
        if (this.#options.disableProposalForwarding === true) return "proposalDropped";
        return this.#forward(message);
      case MessageType.READ_INDEX:
        return this.#forwardRead(message);
      case MessageType.TRANSFER_LEADER:
        return this.#forward(message);
      case MessageType.APP:
      case MessageType.HEARTBEAT:
      case MessageType.SNAP:
        this.#electionElapsed = 0;
        this.lead = message.from;
        return this.#fromLeader(message);
      case MessageType.FORGET_LEADER:
        // Keep the leader if reads are lease-based. Such reads are safe only if followers do not
        // forget the leader during its lease.
        if (!this.#isLeaseBased) this.lead = NONE;
        return "ok";
      case MessageType.TIMEOUT_NOW:
        // The leader is transferring leadership to this node. Campaign at once, without a pre-vote
        // (thesis 3.10).
        this.#hup("transfer");
        return "ok";
      case MessageType.READ_INDEX_RESP:
        return this.#onReadIndexResponse(message);
      default:
        return "ok";
    }
  }

  /* Elections (thesis 3.4) */

  #hup(campaign: Campaign): void {
    if (this.role === "leader" || !this.isPromotable) return;
    // Do not campaign before a committed configuration change is applied: the voter set is stale.
    if (this.#hasUnappliedConfChange()) return;
    this.#campaign(campaign);
  }

  #hasUnappliedConfChange(): boolean {
    let lo = this.log.applied + 1;
    const hi = this.log.committed + 1;
    while (lo < hi) {
      const page = this.log.slice(lo, hi, SCAN_PAGE_BYTES);
      // The entries cannot be read, because they were evicted before being reported as applied. To
      // be safe, assume that they include a configuration change.
      if (typeof page === "string") return true;
      for (const entry of page) if (isConfChange(entry)) return true;
      lo += page.length;
    }
    return false;
  }

  #campaign(campaign: Campaign): void {
    const isPreElection = campaign === "preElection";
    if (isPreElection) this.#becomePreCandidate();
    else this.#becomeCandidate();
    const term = isPreElection ? this.term + 1 : this.term;
    const index = this.log.lastIndex();
    const logTerm = this.log.lastTerm();
    for (const id of this.tracker.ids) {
      if (!this.tracker.isVoter(id)) continue;
      if (id === this.id) {
        // Our own vote, like any other, counts only once it is durable.
        const own = isPreElection ? MessageType.PRE_VOTE_RESP : MessageType.VOTE_RESP;
        const response = this.#message(own, id);
        response.term = term;
        this.#send(response);
        continue;
      }
      const request = this.#message(isPreElection ? MessageType.PRE_VOTE : MessageType.VOTE, id);
      request.term = term;
      request.index = index;
      request.logTerm = logTerm;
      this.#addCommit(request, index, logTerm);
      if (campaign === "transfer") request.context = TRANSFER_CONTEXT;
      this.#send(request);
    }
  }

  #countVote(message: Message): void {
    this.tracker.recordVote(message.from, !message.reject);
    const result: VoteResult = this.tracker.voteResult();
    if (result === "lost") {
      // The election is lost, so become a follower in the current term. If a pre-vote rejection
      // carried a higher term, `step` has already adopted that term.
      this.becomeFollower(this.term, NONE);
    } else if (result === "won") {
      if (this.role === "preCandidate") {
        this.#campaign("election");
      } else {
        this.#becomeLeader();
        this.#broadcastAppend();
      }
    }
  }

  /** Steps down if no quorum was active during the last election timeout (thesis 6.2). */
  #checkQuorumActive(): void {
    if (!this.tracker.isQuorumActive()) {
      this.becomeFollower(this.term, NONE);
      return;
    }
    for (const id of this.tracker.ids) {
      if (id !== this.id) (this.tracker.progress(id) as Progress).isRecentlyActive = false;
    }
  }

  /* Leadership transfer (thesis 3.10) */

  #transferLeader(transferee: bigint, progress: Progress): void {
    if (progress.isLearner || this.leadTransferee === transferee) return;
    this.leadTransferee = NONE;
    if (transferee === this.id) return;
    // Restart the timer, so that the transfer's target has a full election timeout to take over.
    this.#electionElapsed = 0;
    this.leadTransferee = transferee;
    if (progress.match === this.log.lastIndex()) this.#sendTimeoutNow(transferee);
    else this.#sendAppend(transferee, progress);
  }

  #sendTimeoutNow(to: bigint): void {
    this.#send(this.#message(MessageType.TIMEOUT_NOW, to));
  }

  /* Replication, at the leader (thesis 3.5) */

  #propose(message: Message): StepResult {
    const { entries } = message;
    // A leader that was removed, or is transferring leadership, must not extend the log.
    if (entries.length === 0 || this.tracker.progress(this.id) === undefined) {
      return "proposalDropped";
    }
    if (this.leadTransferee !== NONE) return "proposalDropped";
    const { log } = this;
    const lastIndex = log.lastIndex();
    let changeIndex = this.#pendingConfIndex;
    let own: Entry[] | undefined;
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      if (entry.type === EntryType.NORMAL) continue;
      const verdict = this.#checkConfChange(entry, changeIndex > log.applied);
      if (verdict === "malformed") return "malformed";
      if (verdict === "fits") {
        changeIndex = lastIndex + at + 1;
      } else {
        // Replace the refused change with an empty entry, as etcd does.
        own ??= entries.slice();
        own[at] = { type: EntryType.NORMAL, term: 0, index: 0, data: EMPTY };
      }
    }
    if (!this.#appendEntries(own ?? entries, payloadBytes(own ?? entries))) {
      return "proposalDropped";
    }
    this.#pendingConfIndex = changeIndex;
    this.#broadcastAppend();
    return "ok";
  }

  /**
   * Checks whether a proposed configuration change may enter the log. Only one change may be in
   * progress, and a joint configuration must be left before the next change (thesis 4.1, 4.3).
   */
  #checkConfChange(entry: Entry, isOneUnderWay: boolean): "fits" | "refused" | "malformed" {
    const change = decodeChange(entry);
    if (change === undefined) return "malformed";
    if (this.#options.disableConfChangeValidation === true) return "fits";
    if (isOneUnderWay) return "refused";
    return isJoint(this.tracker.config) === leavesJoint(change) ? "fits" : "refused";
  }

  /**
   * Assigns indexes to the entries and appends them to the log. Returns false instead if they would
   * exceed the limit on uncommitted bytes.
   */
  #appendEntries(entries: readonly Entry[], bytes: number): boolean {
    const uncommitted = this.#uncommittedBytes;
    // Always accept empty entries, and a proposal of any size if nothing is uncommitted.
    const isOver = uncommitted > 0 && bytes > 0 && uncommitted + bytes > this.#uncommittedBytesMax;
    if (isOver) return false;
    this.#uncommittedBytes += bytes;
    let index = this.log.lastIndex();
    const numbered = new Array<Entry>(entries.length);
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      index += 1;
      numbered[at] = { type: entry.type, term: this.term, index, data: entry.data };
    }
    this.log.append(numbered);
    // The leader acknowledges to itself, so that its own copy counts only once it is durable.
    const response = this.#message(MessageType.APP_RESP, this.id);
    response.index = index;
    this.#send(response);
    return true;
  }

  #broadcastAppend(): void {
    for (const id of this.tracker.ids) {
      const progress = this.tracker.progress(id) as Progress;
      if (id !== this.id) this.#sendAppend(id, progress);
    }
  }

  /** Sends the commit index to members that have not been told that `index` is committed. */
  shareCommit(index: number): void {
    if (index >= this.log.committed) this.hasUnsharedCommit = false;
    if (this.role !== "leader") return;
    for (const id of this.tracker.ids) {
      const progress = this.tracker.progress(id) as Progress;
      if (id === this.id) continue;
      if (progress.canRaiseCommit(index)) this.#sendAppend(id, progress);
    }
  }

  /**
   * Resends the commit index to followers. The driver may withhold a commit from followers by
   * lowering the commit index in outgoing messages, and calls this when it stops doing so. `index`
   * is the first index whose commit was withheld.
   */
  tellCommitAgain(index: number): void {
    for (const id of this.tracker.ids) {
      const progress = this.tracker.progress(id) as Progress;
      if (progress.sentCommit >= index) progress.sentCommit = index - 1;
    }
    this.shareCommit(index);
  }

  /** Sends a member its next entries, or an empty append if there are none. */
  #sendAppend(to: bigint, progress: Progress): void {
    this.#trySendAppend(to, progress, true);
  }

  /** Sends a member its next entries, if possible. Returns whether a message was sent. */
  #trySendAppend(to: bigint, progress: Progress, sendIfEmpty: boolean): boolean {
    if (progress.isPaused) return false;
    const previous = progress.next - 1;
    const previousTerm = this.log.term(previous);
    if (previousTerm === undefined) return this.#trySendSnapshot(to, progress);
    // If too many appends are unacknowledged, send an append without entries. Its response shows
    // whether the earlier appends were lost.
    const isFull = progress.state === "replicate" && progress.inflights.isFull;
    const { appendBytesMax } = this.#options;
    const bytesMax =
      progress.state === "probe" ? Math.min(appendBytesMax, PROBE_BYTES_MAX) : appendBytesMax;
    const entries: LogEntries = isFull ? [] : this.log.entriesFrom(progress.next, bytesMax);
    if (entries === "pending") return false;
    if (entries === "compacted") return this.#trySendSnapshot(to, progress);
    if (entries.length === 0 && !sendIfEmpty) return false;
    const message = this.#message(MessageType.APP, to);
    message.index = previous;
    message.logTerm = previousTerm;
    message.entries = entries;
    message.commit = this.log.committed;
    this.#send(message);
    progress.sent(entries.length, payloadBytes(entries));
    progress.sentCommit = this.log.committed;
    return true;
  }

  #trySendSnapshot(to: bigint, progress: Progress): boolean {
    if (!progress.isRecentlyActive) return false;
    const snapshot = this.log.snapshot();
    if (snapshot === undefined) return false;
    progress.becomeSnapshot(snapshot.metadata.index);
    const message = this.#message(MessageType.SNAP, to);
    message.snapshot = snapshot;
    this.#send(message);
    return true;
  }

  /** Sends heartbeats. With `isForRead`, learners are skipped, since only voters confirm reads. */
  #broadcastHeartbeat(context: Buffer, isForRead = false): void {
    for (const id of this.tracker.ids) {
      const progress = this.tracker.progress(id) as Progress;
      if (id === this.id || (isForRead && progress.isLearner)) continue;
      const message = this.#message(MessageType.HEARTBEAT, id);
      // Cap the commit index at `match`: beyond it, the member's entries may be missing or stale.
      message.commit = Math.min(progress.match, this.log.committed);
      message.context = context;
      this.#send(message);
      progress.sentCommit = message.commit;
    }
  }

  #onAppendResponse(message: Message, progress: Progress): StepResult {
    progress.isRecentlyActive = true;
    if (message.reject) {
      this.#onRefusedAppend(message, progress);
      return "ok";
    }
    const { from, index } = message;
    const lastIndex = this.log.lastIndex();
    if (index > lastIndex) {
      this.#report({ kind: "ackBeyondLog", from, index, lastIndex });
      return "ok";
    }
    const hasAdvanced = progress.acknowledge(index);
    // An acknowledgement of the probed index ends probing, even if `match` did not move. Check
    // `next` too, because a member answers a message from an earlier term with index 0, only to
    // report its new term, and that response must not end probing.
    const endsProbe =
      progress.state === "probe" && progress.match === index && progress.next === index + 1;
    if (!hasAdvanced && !endsProbe) return "ok";
    this.#acknowledged(progress, index);
    if (this.#tryCommit()) {
      this.#releaseEarlyReads();
      if (this.#options.gatherCommits === true) this.hasUnsharedCommit = true;
      else this.#broadcastAppend();
    } else if (from !== this.id && progress.canRaiseCommit(this.log.committed)) {
      if (this.#options.gatherCommits === true) this.hasUnsharedCommit = true;
      else this.#sendAppend(from, progress);
    }
    if (from === this.id) return "ok";
    // Send further entries, up to the limit on unacknowledged appends.
    while (this.#trySendAppend(from, progress, false)) {
      // The loop ends, because each message sent advances `next` or pauses replication.
    }
    if (from === this.leadTransferee && progress.match === this.log.lastIndex()) {
      this.#sendTimeoutNow(from);
    }
    return "ok";
  }

  #acknowledged(progress: Progress, index: number): void {
    switch (progress.state) {
      case "probe":
        progress.becomeReplicate();
        return;
      case "snapshot":
        // Resume replication if our log still has the entries after the member's position, even if
        // the member applied a different snapshot from the one that we sent.
        if (progress.match + 1 >= this.log.firstIndex()) {
          progress.becomeProbe();
          progress.becomeReplicate();
        }
        return;
      default:
        progress.inflights.freeUpTo(index);
    }
  }

  #onRefusedAppend(message: Message, progress: Progress): void {
    let hint = message.rejectHint;
    if (message.logTerm > 0) {
      // Skip whole terms that the follower cannot match: one round trip per term instead of one per
      // entry (thesis 3.5, last paragraphs).
      hint = this.log.findConflict(Math.min(hint, this.log.lastIndex()), message.logTerm).index;
    }
    if (!progress.stepBack(message.index, hint)) return;
    if (progress.state === "replicate") progress.becomeProbe();
    this.#sendAppend(message.from, progress);
  }

  #onHeartbeatResponse(message: Message, progress: Progress): void {
    progress.isRecentlyActive = true;
    progress.isFlowPaused = false;
    if (progress.match < this.log.lastIndex() || progress.state === "probe") {
      this.#sendAppend(message.from, progress);
    }
    if (this.#isLeaseBased || message.context.length === 0) return;
    this.#readOnly.noteAnswer(message.from, message.context);
    this.#answerConfirmedReads();
  }

  /** Resumes appends once entries that were `pending` in storage are loaded. */
  resumeSending(to: bigint): void {
    const progress = this.tracker.progress(to);
    if (this.role !== "leader" || to === this.id || progress === undefined) return;
    while (this.#trySendAppend(to, progress, false)) {
      // Keep sending until no entries are left or too many appends are unacknowledged.
    }
    if (progress.canRaiseCommit(this.log.committed)) this.#sendAppend(to, progress);
  }

  #onSnapshotStatus(progress: Progress, isFailure: boolean): void {
    if (progress.state !== "snapshot") return;
    if (isFailure) progress.pendingSnapshot = 0;
    progress.becomeProbe();
    // Pause until the member acknowledges the snapshot or, after a failure, answers a heartbeat.
    progress.isFlowPaused = true;
  }

  #tryCommit(): boolean {
    return this.log.tryCommit(this.tracker.committed(), this.term);
  }

  /* Reads (thesis 6.4) */

  #readIndex(message: Message): StepResult {
    if (message.entries.length !== 1) return "malformed";
    // Defer the read until this leader has committed an entry of its own term. Before that, its
    // commit index may be stale. That holds for a single voter too, whose commit index on disk may
    // be behind (RA-04).
    if (!this.log.matchesTerm(this.log.committed, this.term)) {
      if (this.#earlyReads.length >= this.#pendingReadsMax) return "proposalDropped";
      this.#earlyReads.push(message);
      return "ok";
    }
    return this.#startRead(message);
  }

  #startRead(message: Message): StepResult {
    // A sole voter can answer the read without confirming its leadership. Check that the sole voter
    // is this node, because a removed leader keeps leading briefly.
    const isAlone = this.tracker.isSingleton && this.tracker.isVoter(this.id);
    if (this.#isLeaseBased || isAlone || this.isConfirmedBy(message)) {
      this.#answerRead(message, this.log.committed);
      return "ok";
    }
    if (!this.#readOnly.add(this.log.committed, message)) return "proposalDropped";
    this.#broadcastHeartbeat(this.#readOnly.heartbeatContext(), true);
    return "ok";
  }

  /**
   * Whether a follower's read request is enough to confirm leadership, without a heartbeat round.
   * Like a heartbeat response, the request proves that its sender had not voted in a later term
   * when the read began. If the sender and this leader form a quorum, no later term can have had a
   * leader at that time.
   */
  isConfirmedBy({ from, readTerm }: Message): boolean {
    const { tracker } = this;
    if (readTerm !== this.term) return false;
    if (this.#pendingConfIndex > this.log.applied || isJoint(tracker.config)) return false;
    return tracker.quorumSize === 2 && tracker.isVoter(from) && tracker.isVoter(this.id);
  }

  #releaseEarlyReads(): void {
    if (this.#earlyReads.length === 0) return;
    if (!this.log.matchesTerm(this.log.committed, this.term)) return;
    const reads = this.#earlyReads;
    this.#earlyReads = [];
    for (const read of reads) this.#startRead(read);
  }

  #answerConfirmedReads(): void {
    if (this.#readOnly.pendingCount === 0) return;
    for (const read of this.#readOnly.takeConfirmed(this.tracker.config)) {
      this.#answerRead(read.request, read.index);
    }
  }

  #answerRead(request: Message, index: number): void {
    if (request.from === NONE || request.from === this.id) {
      this.readStates.push({ index, context: (request.entries[0] as Entry).data });
      return;
    }
    const response = this.#message(MessageType.READ_INDEX_RESP, request.from);
    response.index = index;
    response.entries = request.entries;
    this.#send(response);
  }

  #onReadIndexResponse(message: Message): StepResult {
    const entry = message.entries[0];
    if (entry === undefined || message.entries.length !== 1) return "malformed";
    this.readStates.push({ index: message.index, context: entry.data });
    return "ok";
  }

  /* The follower's side */

  /** Forwards a request to the leader (RA-11). */
  #forward(message: Message): StepResult {
    if (this.lead === NONE) return "proposalDropped";
    const forwarded = { ...message, to: this.lead };
    if (forwarded.from === NONE) forwarded.from = this.id;
    this.#send(forwarded);
    return "ok";
  }

  /**
   * Forwards a read request to the leader. If the read began on this member and this member is a
   * voter, the request carries the current term, which may save the leader a heartbeat round
   * (`isConfirmedBy`). A request relayed for another member carries no term, because this member
   * cannot vouch for that member's term.
   */
  #forwardRead(message: Message): StepResult {
    const confirms = message.from === this.id && this.tracker.isVoter(this.id);
    return this.#forward({ ...message, readTerm: confirms ? this.term : undefined });
  }

  #fromLeader(message: Message): StepResult {
    switch (message.type) {
      case MessageType.APP:
        return this.#onAppend(message);
      case MessageType.HEARTBEAT:
        this.#onHeartbeat(message);
        return "ok";
      default:
        return this.#onSnapshot(message);
    }
  }

  #onAppend(message: Message): StepResult {
    if (!isWellFormedAppend(message)) return "malformed";
    const { log } = this;
    const response = this.#message(MessageType.APP_RESP, message.from);
    if (message.index < log.committed) {
      this.#checkCommitted(message);
      response.index = log.committed;
      this.#send(response);
      return "ok";
    }
    const { committed } = log;
    const lastNew = log.tryAppend(message.index, message.logTerm, message.entries, message.commit);
    if (lastNew !== undefined) {
      // An append that only raises the commit index needs no response, because the entries were
      // acknowledged when they arrived. If that acknowledgement was lost, the leader sends another
      // append after the next heartbeat. That append commits nothing new, so it gets a response.
      const isCommitOnly = message.entries.length === 0 && log.committed > committed;
      if (isCommitOnly && this.#options.gatherCommits === true) return "ok";
      response.index = lastNew;
    } else {
      const hint = log.findConflict(Math.min(message.index, log.lastIndex()), message.logTerm);
      response.index = message.index;
      response.reject = true;
      response.rejectHint = hint.index;
      response.logTerm = hint.term;
    }
    this.#send(response);
    return "ok";
  }

  /** Reports entries that conflict with committed ones, which a valid leader never sends. */
  #checkCommitted(message: Message): void {
    const { from, entries } = message;
    const { committed } = this.log;
    for (let at = 0; at < entries.length; at += 1) {
      const { index, term } = entries[at] as Entry;
      if (index > committed) return;
      const own = this.log.term(index);
      if (own === undefined || own === term) continue;
      this.#report({ kind: "conflictBelowCommit", from, index, term, ownTerm: own });
      return;
    }
  }

  #onHeartbeat(message: Message): void {
    const { from, commit } = message;
    const lastIndex = this.log.lastIndex();
    // A heartbeat's commit index never exceeds what this member has acknowledged. If the log ends
    // before that index, this member has lost entries.
    if (commit > lastIndex) this.#report({ kind: "commitBeyondLog", from, commit, lastIndex });
    else this.log.commitTo(commit);
    const response = this.#message(MessageType.HEARTBEAT_RESP, from);
    response.context = message.context;
    this.#send(response);
  }

  #onSnapshot(message: Message): StepResult {
    const { snapshot } = message;
    const config = snapshot === undefined ? undefined : configOf(snapshot.metadata.confState);
    if (snapshot === undefined || config === undefined) return "malformed";
    if (snapshot.metadata.term > message.term) return "malformed";
    const response = this.#message(MessageType.APP_RESP, message.from);
    response.index = this.#restore(snapshot, config) ? this.log.lastIndex() : this.log.committed;
    this.#send(response);
    return "ok";
  }

  /** Restores from a snapshot (thesis 5.1). Returns false if it was not needed or not usable. */
  #restore(snapshot: Snapshot, config: Config): boolean {
    const { index, term } = snapshot.metadata;
    if (index <= this.log.committed) return false;
    const isMember =
      config.incoming.has(this.id) || config.outgoing.has(this.id) || config.learners.has(this.id);
    if (!isMember) return false;
    if (this.log.matchesTerm(index, term)) {
      // The log already has the snapshot's entries; only the commit index was behind.
      this.log.commitTo(index);
      return false;
    }
    this.log.restore(snapshot);
    this.#switchTo(config, new Set(this.tracker.ids));
    return true;
  }

  /* What the driver reports */

  #snapshotApplied(snapshot: Snapshot): void {
    const { index } = snapshot.metadata;
    this.log.unstable.snapshotStableTo(index);
    this.#appliedTo(Math.min(Math.max(index, this.log.applied), this.log.committed), 0);
  }

  #entriesApplied(entries: readonly Entry[]): void {
    const last = entries[entries.length - 1];
    if (last === undefined) return;
    let bytes = 0;
    let payload = 0;
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      bytes += sizeEntry(entry);
      payload += entry.data.length;
    }
    this.#appliedTo(Math.max(last.index, this.log.applied), bytes);
    // Entries of earlier terms were never added to the uncommitted size, so clamp it at zero.
    this.#uncommittedBytes = Math.max(0, this.#uncommittedBytes - payload);
  }

  #appliedTo(index: number, bytes: number): void {
    this.log.appliedTo(index, bytes);
    const isDue = this.tracker.config.autoLeave && index >= this.#pendingConfIndex;
    if (!isDue || this.role !== "leader") return;
    // Propose an empty change, which leaves the joint configuration. Size limits never drop an
    // empty entry. If the proposal is dropped during a leadership transfer, it is repeated when the
    // next entries are applied, or by the new leader.
    const proposal = this.#local(MessageType.PROP);
    proposal.entries = [{ type: EntryType.CONF_CHANGE_V2, term: 0, index: 0, data: EMPTY }];
    this.step(proposal);
  }

  /* Configuration (thesis chapter 4) */

  /**
   * Applies a committed change and returns the resulting configuration. An invalid change has no
   * effect on any member, and `refusal` says why.
   */
  applyConfChange(change: ConfChangeV2): { confState: ConfState; refusal: string | undefined } {
    const outcome = applyConfChange(this.tracker.config, change);
    if (outcome.kind === "refused") {
      return { confState: this.tracker.confState(), refusal: outcome.reason };
    }
    this.#switchTo(outcome.config, outcome.joined);
    return { confState: this.tracker.confState(), refusal: undefined };
  }

  #nextForNewMembers(): number {
    // Probe at the end of the log first; the response reveals the new member's real position.
    return Math.max(this.log.lastIndex(), 1);
  }

  #switchTo(config: Config, joined: ReadonlySet<bigint>): void {
    this.tracker.switchTo(config, joined, this.#nextForNewMembers());
    if (this.role !== "leader") return;
    const own = this.tracker.progress(this.id);
    if (own === undefined || own.isLearner) {
      // A removed leader may keep leading, without counting itself in the quorum (thesis 4.2.2).
      if (this.#options.stepDownOnRemoval === true) this.becomeFollower(this.term, NONE);
      return;
    }
    if (config.incoming.size === 0) return;
    // Pending reads may have a quorum in the new configuration.
    this.#answerConfirmedReads();
    if (this.#tryCommit()) {
      // A smaller quorum may commit more entries.
      this.#releaseEarlyReads();
      this.#broadcastAppend();
    } else {
      for (const id of this.tracker.ids) {
        if (id !== this.id) this.#trySendAppend(id, this.tracker.progress(id) as Progress, false);
      }
    }
    if (this.leadTransferee !== NONE && !this.tracker.isVoter(this.leadTransferee)) {
      this.leadTransferee = NONE;
    }
  }

  /** Starts a new cluster's log with entries that are committed without an election (RA-06). */
  bootstrap(entries: readonly Entry[], changes: readonly ConfChangeV2[]): void {
    assert(this.log.lastIndex() === 0, "raft: only an empty log can be bootstrapped");
    this.becomeFollower(1, NONE);
    this.log.append(entries);
    this.log.commitTo(entries.length);
    for (const change of changes) {
      const { refusal } = this.applyConfChange(change);
      assert(refusal === undefined, "raft: the initial members must form a valid configuration");
    }
  }

  /* Outgoing messages */

  #message(type: number, to: bigint): Message {
    const message = emptyRaftMessage();
    message.type = type;
    message.to = to;
    message.from = this.id;
    return message;
  }

  #send(message: Message): void {
    switch (message.type) {
      case MessageType.VOTE:
      case MessageType.PRE_VOTE:
        // The caller has already set `message.term` to the term of the election.
        this.messages.push(message);
        return;
      case MessageType.VOTE_RESP:
      case MessageType.PRE_VOTE_RESP:
        this.messagesAfterAppend.push(message);
        return;
      case MessageType.APP_RESP:
        message.term = this.term;
        this.messagesAfterAppend.push(message);
        return;
      case MessageType.PROP:
      case MessageType.BOUND_PROP:
      case MessageType.READ_INDEX:
        // Forwarded requests are valid in any term, so `term` stays 0. A BOUND_PROP is the
        // exception, and carries its term in `logTerm`.
        this.messages.push(message);
        return;
      default:
        message.term = this.term;
        this.messages.push(message);
    }
  }
}

function isVoteMessage(type: number): boolean {
  const { VOTE, VOTE_RESP, PRE_VOTE, PRE_VOTE_RESP } = MessageType;
  return type === VOTE || type === VOTE_RESP || type === PRE_VOTE || type === PRE_VOTE_RESP;
}

function isFromLeader(type: number): boolean {
  return type === MessageType.APP || type === MessageType.HEARTBEAT || type === MessageType.SNAP;
}

/**
 * Whether the entries of an append have consecutive indexes after `message.index`, and terms that
 * neither decrease nor exceed the leader's term.
 */
function isWellFormedAppend(message: Message): boolean {
  let term = message.logTerm;
  let index = message.index;
  const { entries } = message;
  for (let at = 0; at < entries.length; at += 1) {
    const entry = entries[at] as Entry;
    index += 1;
    if (entry.index !== index || entry.term < term) return false;
    term = entry.term;
  }
  return term <= message.term;
}

function isConfChange(entry: Entry): boolean {
  return entry.type === EntryType.CONF_CHANGE || entry.type === EntryType.CONF_CHANGE_V2;
}

/** Decodes a CONF_CHANGE or CONF_CHANGE_V2 entry; undefined for other or malformed entries. */
export function decodeChange(entry: Entry): ConfChangeV2 | undefined {
  if (!isConfChange(entry)) return undefined;
  try {
    return entry.type === EntryType.CONF_CHANGE
      ? asConfChangeV2(decodeConfChange(entry.data))
      : decodeConfChangeV2(entry.data);
  } catch {
    return undefined;
  }
}

function checkOptions(options: RaftOptions): void {
  assert(options.id !== NONE, "raft: the member ID must not be zero");
  assert(options.heartbeatTimeoutTicks > 0, "raft: heartbeatTimeoutTicks must be positive");
  assert(
    options.electionTimeoutTicks > options.heartbeatTimeoutTicks,
    "raft: the election timeout must exceed the heartbeat timeout",
  );
  assert(options.inflightMessagesMax > 0, "raft: inflightMessagesMax must be positive");
  assert(
    options.readOnly !== "leaseBased" || options.checkQuorum === true,
    "raft: lease-based reads require checkQuorum",
  );
}
