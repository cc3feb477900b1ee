/**
 * Tracks the proposals of this member's clients. Each is queued for the next batch, submitted to
 * Raft, and open until its entry is applied here. Entries are matched to proposals by request ID,
 * so a member never decodes its own entries.
 *
 * A submitted proposal whose leader was lost may or may not be committed. It is queued again only
 * on proof that it never will be (docs/internals/replication.md#proposing-again).
 */
import type { ApplyResponse } from "#apply";
import { assert, IdTable, withinBudget } from "#base";
import { type EtcdError, errors } from "#errors";
import { hasGone, type Requester } from "#scheduler";
import {
  type Entry,
  type RaftRequest,
  type RaftRequestHeader,
  readRaftRequestHeader,
  ENTRY_DIGEST_BYTES,
} from "#wire";
import {
  FORWARDED_BYTES_MAX,
  PROPOSALS_MAX,
  QUEUED_BYTES_MAX,
  SUBMITTED_MAX,
} from "../common/limits.ts";
import type { Waiter } from "../common/types.ts";
import { costOf, ProposalQueue, type Queued, type Capacity } from "./proposal-queue.ts";
import type { RaftStatus } from "./raft-status.ts";

const UNLIMITED: Capacity = {
  capacity: Number.POSITIVE_INFINITY,
  capacityForLight: Number.POSITIVE_INFINITY,
};

export interface Proposal extends Queued {
  readonly request: RaftRequest;
  /** Undefined once the proposal has been answered. */
  waiter: Waiter<ApplyResponse> | undefined;
  /** The monotonic time at which the proposal was created. */
  readonly atMs: number;
  /** Whether the proposal is valid only while this member leads. If so, it is never forwarded. */
  readonly isLeaders: boolean;
  /** The term in which it was submitted to Raft; 0 while it is queued. */
  term: number;
  /**
   * Whether the proposal is bound to `term`: it can enter the log only in that term, and `claim` is
   * certain to recognize its entry. A bound proposal that is still unanswered when a later term's
   * entry is applied was lost, and is safe to propose again.
   */
  isBound: boolean;
}

/** The data of a normal entry that a follower forwarded. */
interface Forwarded extends Queued {
  readonly request?: undefined;
  readonly atMs: number;
  /** The only term in which the entry may be appended; undefined if any term will do. */
  readonly boundTerm: number | undefined;
}

/**
 * The proposals sent in one MsgProp. Local and forwarded proposals stay in queue order. This
 * matters when a client gives up on a write that a follower has forwarded, without the leader
 * knowing: the client's next write should not overtake the abandoned write.
 */
export interface ProposalBatch {
  readonly data: Buffer[];
  readonly all: readonly (Proposal | Forwarded)[];
  readonly own: readonly Proposal[];
  readonly hasForwarded: boolean;
  /** How much of the proposal window the batch occupies. */
  readonly cost: number;
}

export class Proposals {
  /** The number of proposals that were refused or dropped because too many were waiting. */
  shed = 0;
  /** The number of local proposals whose entries were applied. */
  claimed = 0;
  readonly #memberPrefix: number;
  readonly #queuedBytesMax: number;
  readonly #forwardedBytesMax: number;
  readonly #queue = new ProposalQueue<Proposal | Forwarded>();
  /** Proposals that are held back until `release` is called. They can still time out. */
  #held: Proposal[] = [];
  #forwardedBytes = 0;
  /** Queued and submitted proposals, by request sequence number. */
  readonly #open = new IdTable<Proposal>();
  /** How many of the open proposals are submitted. */
  #submitted = 0;
  /* The last entry given to `reached`. */
  #reachedIndex = 0;
  #reachedTerm = 0;
  readonly #header: RaftRequestHeader = {
    memberPrefix: 0,
    sequence: 0,
    username: "",
    authRevision: 0,
  };

  constructor(memberPrefix: number, budgetBytes?: number) {
    this.#queuedBytesMax = withinBudget(QUEUED_BYTES_MAX, budgetBytes);
    this.#forwardedBytesMax = withinBudget(FORWARDED_BYTES_MAX, budgetBytes);
    this.#memberPrefix = memberPrefix;
  }

  /** The number of proposals that have not been answered yet. */
  get size(): number {
    return this.#open.size;
  }

  /** The number of proposals, local or forwarded, that wait for a batch. */
  get waiting(): number {
    return this.#queue.size;
  }

  /** Whether a new local proposal can be accepted only by refusing a queued one. */
  get isFull(): boolean {
    return this.#open.size >= PROPOSALS_MAX || this.#queue.cost >= this.#queuedBytesMax;
  }

  get isWaiting(): boolean {
    return this.#queue.size > 0;
  }

  /** Whether no proposal is queued or submitted. Proposals that wait for `release` are ignored. */
  get isDrained(): boolean {
    return this.#queue.size === 0 && this.#submitted === 0;
  }

  add(proposal: Proposal): void {
    this.#queue.push(proposal);
    this.#open.set(proposal.request.header.sequence, proposal);
  }

  hold(proposal: Proposal): void {
    this.#held.push(proposal);
    this.#open.set(proposal.request.header.sequence, proposal);
  }

  /** Queues the held proposals for the next batch. */
  release(): void {
    for (const proposal of this.#held) this.#queue.push(proposal);
    this.#held = [];
  }

  /**
   * Queues the data of a normal entry from a follower. If the queue is over its limit, proposals
   * are dropped from the follower that has the most queued.
   */
  addForwarded(data: Buffer, nowMs: number, requester: Requester, boundTerm?: number): void {
    this.#forwardedBytes += data.length;
    this.#queue.push({ data, atMs: nowMs, requester, boundTerm });
    while (this.#forwardedBytes > this.#forwardedBytesMax) {
      if (!this.shedHeaviest("followers")) return;
    }
  }

  /**
   * Sheds the newest queued proposal of the client or follower with the most queued. A client's
   * proposal is refused, and a follower's is dropped. Returns false if there is none to shed.
   */
  shedHeaviest(among: "clients" | "followers"): boolean {
    const queued = this.#queue.popHeaviest(among);
    if (queued === undefined) return false;
    this.shed += 1;
    if (queued.request === undefined) this.#forwardedBytes -= queued.data.length;
    else this.refuse(queued, errors.TooManyRequests);
    return true;
  }

  /**
   * Removes and returns the next batch, or undefined if there is none. If Raft drops the batch,
   * call `requeue`. A proposal is refused if its client has stopped waiting, because that client
   * may since have written a newer value through another member.
   */
  take(
    { isLeader, term }: Pick<RaftStatus, "isLeader" | "term">,
    nowMs: number,
    window = UNLIMITED,
  ): ProposalBatch | undefined {
    const capacity =
      this.#submitted < SUBMITTED_MAX
        ? window
        : { capacity: 0, capacityForLight: window.capacityForLight };
    const own: Proposal[] = [];
    const all: (Proposal | Forwarded)[] = [];
    let cost = 0;
    for (const proposal of this.#queue.take(capacity)) {
      if (proposal.request === undefined) {
        this.#forwardedBytes -= proposal.data.length;
        // Drop a proposal that is bound to a term which this member does not lead. The follower
        // that sent it will propose it again.
        if (proposal.boundTerm !== undefined && !(isLeader && proposal.boundTerm === term))
          continue;
      } else if (proposal.waiter === undefined) {
        continue;
      } else if (proposal.isLeaders && !isLeader) {
        this.refuse(proposal, errors.NotPrimaryLessor);
        continue;
      } else if (hasCallerGone(proposal, nowMs)) {
        this.refuse(proposal, errors.DeadlineExceeded);
        continue;
      } else {
        own.push(proposal);
      }
      all.push(proposal);
      cost += costOf(proposal);
    }
    if (cost === 0) return undefined;
    const data = all.map((proposal) => proposal.data);
    return { data, all, own, hasForwarded: own.length < all.length, cost };
  }

  /**
   * Records that `batch` was submitted to Raft in `term`. `isBound` means that it cannot be
   * appended in any other term.
   */
  submitted(batch: ProposalBatch, term: number, isBound = false): void {
    for (const proposal of batch.own) {
      assert(proposal.term === 0, "only a queued proposal may be submitted");
      proposal.term = term;
      proposal.isBound = isBound;
    }
    this.#submitted += batch.own.length;
  }

  requeue(batch: ProposalBatch): void {
    this.#queue.unshift(batch.all);
    for (const { data, request } of batch.all) {
      if (request === undefined) this.#forwardedBytes += data.length;
    }
  }

  /**
   * Call this before applying each committed entry. If the entry starts a new term, the proposals
   * known to have been lost in earlier terms are queued again.
   */
  reached({ index, term }: Pick<Entry, "index" | "term">): void {
    // A gap in the indexes means that entries arrived in a snapshot. Any open proposal may be among
    // those entries, so none is safe to propose again.
    if (index > this.#reachedIndex + 1) {
      for (const proposal of this.underWay) proposal.isBound = false;
    }
    if (term > this.#reachedTerm) this.#requeueBefore(term);
    this.#reachedIndex = index;
    this.#reachedTerm = term;
  }

  /**
   * Requeues the open proposals that are bound to a term before `term`. Terms never decrease along
   * the log, so these proposals can no longer be committed.
   */
  #requeueBefore(term: number): void {
    // Leader-only proposals are not retried: they expire with their term, even after reelection.
    const lost = this.underWay.filter((one) => one.isBound && one.term < term && !one.isLeaders);
    for (const proposal of lost) proposal.term = 0;
    this.#submitted -= lost.length;
    this.#queue.unshift(lost);
  }

  /** Removes and returns the unanswered local proposal whose entry is `data`; undefined if none. */
  claim(data: Buffer): Proposal | undefined {
    if (this.#open.size === 0 || !this.#readOwnHeader(data)) return undefined;
    const proposal = this.#open.get(this.#header.sequence);
    // Two member IDs can share their low 16 bits, so the data is compared too.
    if (proposal === undefined) return undefined;
    if (proposal.data !== data && !isEntryOf(proposal.data, data)) {
      // The data differs, but the entry may still be this proposal, rewritten for an etcd member by
      // `entryForEtcd`. Never propose it again, or it could be applied twice.
      proposal.isBound = false;
      return undefined;
    }
    this.claimed += 1;
    this.#close(proposal);
    return proposal;
  }

  /** Whether `data` is a local proposal that has been answered, or whose caller has gone. */
  isAbandoned(data: Buffer, nowMs: number): boolean {
    if (!this.#readOwnHeader(data)) return false;
    const proposal = this.#open.get(this.#header.sequence);
    return proposal === undefined || hasCallerGone(proposal, nowMs);
  }

  /**
   * Decodes the request header of `data` into `#header`. Returns whether its request ID has this
   * member's prefix.
   */
  #readOwnHeader(data: Buffer): boolean {
    const header = this.#header;
    return readRaftRequestHeader(data, header) && header.memberPrefix === this.#memberPrefix;
  }

  /**
   * Fails the proposals made before `deadlineMs`, oldest first. Submitted ones may still be
   * committed; queued ones, local or forwarded, are dropped.
   */
  expire(deadlineMs: number, errorOf: (proposal: Proposal) => EtcdError): void {
    for (const proposal of this.#open.select(({ atMs }) => atMs <= deadlineMs)) {
      this.refuse(proposal, errorOf(proposal));
    }
    if (this.#held.length > 0) this.#held = this.#held.filter(({ waiter }) => waiter !== undefined);
    this.#queue.retain((queued) => {
      if (queued.request !== undefined) return queued.waiter !== undefined;
      if (queued.atMs <= deadlineMs) this.#forwardedBytes -= queued.data.length;
      return queued.atMs > deadlineMs;
    });
  }

  /**
   * Fails the queued proposals of the clients that `isChosen` selects. These proposals cannot take
   * effect later, because they were never submitted to Raft or are known to have been lost.
   */
  withdraw(isChosen: (requester: Requester) => boolean, error: EtcdError): void {
    for (const proposal of this.#open.select(({ term }) => term === 0)) {
      const { requester } = proposal;
      if (requester !== undefined && isChosen(requester)) this.refuse(proposal, error);
    }
  }

  /** Fails the proposals submitted before `term`, whose outcome is unknown. */
  abandonBefore(term: number, error: EtcdError): void {
    const isAbandoned = (proposal: Proposal): boolean =>
      proposal.term !== 0 && proposal.term < term;
    for (const proposal of this.#open.select(isAbandoned)) this.refuse(proposal, error);
  }

  /** The proposals that were submitted to Raft and are not answered yet, oldest first. */
  get underWay(): Proposal[] {
    return this.#open.select(({ term }) => term !== 0);
  }

  isOpen(proposal: Proposal): boolean {
    return this.#open.get(proposal.request.header.sequence) === proposal;
  }

  refuseAll(error: EtcdError): void {
    const open = this.#open.select();
    this.#queue.retain(() => false);
    this.#held = [];
    this.#forwardedBytes = 0;
    for (const proposal of open) this.refuse(proposal, error);
  }

  /** Fails an open proposal. */
  refuse(proposal: Proposal, error: EtcdError): void {
    const { waiter } = proposal;
    proposal.waiter = undefined;
    this.#close(proposal);
    waiter?.refused(error);
  }

  #close({ request, term }: Proposal): void {
    if (this.#open.delete(request.header.sequence) && term !== 0) this.#submitted -= 1;
  }
}

function hasCallerGone({ requester, waiter }: Proposal, nowMs: number): boolean {
  return hasGone(requester ?? waiter?.call, nowMs);
}

/** Whether `data` is what was proposed, with or without the leader's digest appended. */
function isEntryOf(proposed: Buffer, data: Buffer): boolean {
  const more = data.length - proposed.length;
  if (more === 0) return proposed.equals(data);
  return (
    more === ENTRY_DIGEST_BYTES && data.compare(proposed, 0, undefined, 0, proposed.length) === 0
  );
}
