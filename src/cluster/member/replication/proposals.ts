/**
 * Tracks the proposals of this member's clients. Each is queued for the next batch, submitted to
 * Raft, and open until its entry is applied here. Entries are matched to proposals by request ID,
 * so a member never decodes its own entries.
 *
 * A submitted proposal whose leader was lost may or may not be committed. Only those that are still
 * queued go to the next leader.
 */
import type { ApplyResponse } from "#apply";
import { IdTable } from "#base";
import type { EtcdError } from "#errors";
import {
  type RaftRequest,
  type RaftRequestHeader,
  readRaftRequestHeader,
  ENTRY_DIGEST_BYTES,
} from "#wire";
import { BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, FORWARDED_BYTES_MAX } from "../limits.ts";
import type { Waiter } from "../types.ts";

export interface Proposal {
  readonly data: Buffer;
  readonly request: RaftRequest;
  /** Undefined once the proposal has been answered. */
  waiter: Waiter<ApplyResponse> | undefined;
  readonly atMs: number;
  /** Valid only while this member leads, so it is never forwarded. */
  readonly isLeaders: boolean;
  /** The term in which it was submitted to Raft; 0 while it is queued. */
  term: number;
}

/** The data of a normal entry that a follower forwarded. */
interface Forwarded {
  readonly data: Buffer;
  readonly atMs: number;
}

/** What goes into one MsgProp: own proposals first, then those that followers forwarded. */
export interface ProposalBatch {
  readonly data: Buffer[];
  readonly own: readonly Proposal[];
  readonly forwarded: readonly Forwarded[];
}

export class Proposals {
  readonly #memberPrefix: number;
  #waiting: Proposal[] = [];
  /** Proposals that are held back until `release` is called. They can still time out. */
  #held: Proposal[] = [];
  #forwarded: Forwarded[] = [];
  #forwardedBytes = 0;
  /** Queued and submitted proposals, by request sequence number. */
  readonly #open = new IdTable<Proposal>();
  readonly #header: RaftRequestHeader = {
    memberPrefix: 0,
    sequence: 0,
    username: "",
    authRevision: 0,
  };

  constructor(memberPrefix: number) {
    this.#memberPrefix = memberPrefix;
  }

  /** The number of proposals that have not been answered yet. */
  get size(): number {
    return this.#open.size;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0 || this.#forwarded.length > 0;
  }

  add(proposal: Proposal): void {
    this.#waiting.push(proposal);
    this.#open.set(proposal.request.header.sequence, proposal);
  }

  hold(proposal: Proposal): void {
    this.#held.push(proposal);
    this.#open.set(proposal.request.header.sequence, proposal);
  }

  /** Queues the held proposals for the next batch. */
  release(): void {
    this.#waiting = [...this.#waiting, ...this.#held];
    this.#held = [];
  }

  /** Queues the data of a normal entry from a follower. Returns false if the queue is full. */
  addForwarded(data: Buffer, nowMs: number): boolean {
    if (this.#forwardedBytes + data.length > FORWARDED_BYTES_MAX) return false;
    this.#forwardedBytes += data.length;
    this.#forwarded.push({ data, atMs: nowMs });
    return true;
  }

  /** The next batch, or undefined if there is none. If Raft drops it, call `requeue`. */
  take(isLeader: boolean, refusal: EtcdError): ProposalBatch | undefined {
    const data: Buffer[] = [];
    const own: Proposal[] = [];
    let bytes = 0;
    let at = 0;
    for (; at < this.#waiting.length && hasCapacity(data.length, bytes); at += 1) {
      const proposal = this.#waiting[at] as Proposal;
      if (proposal.waiter === undefined) continue;
      if (proposal.isLeaders && !isLeader) {
        this.refuse(proposal, refusal);
        continue;
      }
      bytes += proposal.data.length;
      data.push(proposal.data);
      own.push(proposal);
    }
    this.#waiting = at === this.#waiting.length ? [] : this.#waiting.slice(at);
    let taken = 0;
    for (; taken < this.#forwarded.length && hasCapacity(data.length, bytes); taken += 1) {
      const proposal = this.#forwarded[taken] as Forwarded;
      bytes += proposal.data.length;
      this.#forwardedBytes -= proposal.data.length;
      data.push(proposal.data);
    }
    const forwarded = this.#forwarded.slice(0, taken);
    this.#forwarded = taken === this.#forwarded.length ? [] : this.#forwarded.slice(taken);
    return data.length === 0 ? undefined : { data, own, forwarded };
  }

  /** The batch was submitted to Raft in `term`. */
  submitted(batch: ProposalBatch, term: number): void {
    for (const proposal of batch.own) proposal.term = term;
  }

  requeue(batch: ProposalBatch): void {
    this.#waiting = [...batch.own, ...this.#waiting];
    this.#forwarded = [...batch.forwarded, ...this.#forwarded];
    for (const { data } of batch.forwarded) this.#forwardedBytes += data.length;
  }

  /** Removes and returns the unanswered local proposal whose entry is `data`; undefined if none. */
  claim(data: Buffer): Proposal | undefined {
    if (this.#open.size === 0 || !readRaftRequestHeader(data, this.#header)) return undefined;
    if (this.#header.memberPrefix !== this.#memberPrefix) return undefined;
    const proposal = this.#open.get(this.#header.sequence);
    // Two member IDs can share their low 16 bits, so the data is compared too.
    if (proposal === undefined) return undefined;
    if (proposal.data !== data && !isEntryOf(proposal.data, data)) return undefined;
    this.#open.delete(this.#header.sequence);
    return proposal;
  }

  /**
   * Fails the proposals made before `deadlineMs`, oldest first. Submitted ones may still be
   * committed; queued ones, local or forwarded, are dropped.
   */
  expire(deadlineMs: number, errorOf: (proposal: Proposal) => EtcdError): void {
    for (const proposal of this.#open.select(({ atMs }) => atMs <= deadlineMs)) {
      this.refuse(proposal, errorOf(proposal));
    }
    if (this.#waiting[0]?.waiter === undefined) {
      const from = this.#waiting.findIndex(({ waiter }) => waiter !== undefined);
      this.#waiting = from < 0 ? [] : this.#waiting.slice(from);
    }
    if (this.#held.length > 0) this.#held = this.#held.filter(({ waiter }) => waiter !== undefined);
    const oldest = this.#forwarded[0];
    if (oldest === undefined || oldest.atMs > deadlineMs) return;
    this.#forwarded = this.#forwarded.filter(({ atMs }) => atMs > deadlineMs);
    this.#forwardedBytes = this.#forwarded.reduce((bytes, { data }) => bytes + data.length, 0);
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
    this.#waiting = [];
    this.#held = [];
    this.#forwarded = [];
    this.#forwardedBytes = 0;
    for (const proposal of open) this.refuse(proposal, error);
  }

  /** Fails an open proposal. */
  refuse(proposal: Proposal, error: EtcdError): void {
    const { waiter } = proposal;
    proposal.waiter = undefined;
    this.#open.delete(proposal.request.header.sequence);
    waiter?.refused(error);
  }
}

/** Whether `data` is what was proposed, with or without the leader's digest appended. */
function isEntryOf(proposed: Buffer, data: Buffer): boolean {
  const more = data.length - proposed.length;
  if (more === 0) return proposed.equals(data);
  return (
    more === ENTRY_DIGEST_BYTES && data.compare(proposed, 0, undefined, 0, proposed.length) === 0
  );
}

function hasCapacity(entries: number, bytes: number): boolean {
  return entries < BATCH_ENTRIES_MAX && bytes < BATCH_BYTES_MAX;
}
