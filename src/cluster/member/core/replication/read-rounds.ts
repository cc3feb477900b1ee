/**
 * Batches linearizable reads into ReadIndex rounds (thesis 6.4, KV-10).
 *
 * A read needs a round that started after it arrived, so reads that arrive during a round wait for
 * the next round. On high-latency links, rounds may overlap. The leader's rounds also answer
 * forwarded reads. A round is retried if its messages are lost, and replaced if the leader changes.
 * Lists of reads are in arrival order.
 */
import { type ReadState, readRequestContext } from "#raft";
import { type EtcdError, errors } from "#errors";
import { FairQueue, Lane, type Requester } from "#scheduler";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import {
  LOST_AFTER_ROUND_TRIPS,
  PROBE_LAG_ENTRIES_MAX,
  READ_RETRY_MS,
  READ_ROUNDS_MAX,
  READS_SHED,
  READS_WAITING_MAX,
} from "../common/limits.ts";
import type { Waiter } from "../common/types.ts";

interface Read {
  readonly waiter: Waiter<void>;
  readonly atMs: number;
  /**
   * Whether the read is a health probe. A probe returns no data, so it need not wait until its read
   * index is applied.
   */
  readonly isProbe: boolean;
  readonly requester: Requester | undefined;
}

interface Round {
  readonly context: Buffer;
  reads: readonly Read[];
  readonly forwarded: readonly Message[];
  /** When the request was last sent. */
  askedAtMs: number;
}

interface Confirmed {
  readonly index: number;
  reads: readonly Read[];
}

export interface ReadRoundsOptions {
  readonly id: bigint;
  readonly epoch: bigint;
  /**
   * Asks Raft for a read index. Returns false if that is not possible now, as when there is no
   * leader.
   */
  readonly ask: (context: Buffer) => boolean;
  readonly send: (message: Message) => void;
  readonly applied: () => number;
  readonly term: () => number;
  /** See `RoundTrips.requestMs`. */
  readonly roundTripMs: () => number;
}

export class ReadRounds {
  readonly #options: ReadRoundsOptions;
  #waiting: Read[] = [];
  #forwarded: Message[] = [];
  /** The rounds in flight, oldest first. */
  #rounds: Round[] = [];
  /** Rounds that were confirmed at an index that is not applied yet, in order of the index. */
  #confirmed: Confirmed[] = [];
  /** How many rounds at the front of `#confirmed` have had all their health probes answered. */
  #probedRounds = 0;
  #sequence = 0;
  #size = 0;
  /** Counters for etcd_server_read_indexes_failed_total and etcd_server_slow_read_indexes_total. */
  failed = 0;
  slow = 0;
  /**
   * Progress counters for stall detection: confirmed rounds, and applied slices of large entries.
   */
  confirmations = 0;
  slices = 0;

  constructor(options: ReadRoundsOptions) {
    this.#options = options;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0 || this.#forwarded.length > 0;
  }

  /** The number of unanswered local reads. */
  get size(): number {
    return this.#size;
  }

  /** Whether a ReadIndex round is in flight, or reads are waiting for a round to start. */
  get isBusy(): boolean {
    return this.#rounds.length > 0 || this.isWaiting;
  }

  /** Whether a confirmed round is waiting for its read index to be applied. */
  get awaitsApply(): boolean {
    return this.#confirmed.length > 0;
  }

  add(waiter: Waiter<void>, nowMs: number, isProbe = false, requester?: Requester): void {
    if (this.#size >= READS_WAITING_MAX) this.#shed();
    if (this.#size >= READS_WAITING_MAX) return waiter.refused(errors.TooManyRequests);
    this.#size += 1;
    this.#waiting.push({ waiter, atMs: nowMs, isProbe, requester });
  }

  /**
   * Sheds load by refusing reads from the clients that have the most waiting. Finding them takes a
   * scan of all reads, so each call refuses many.
   */
  #shed(): void {
    const byClient = new FairQueue<Read>(1, () => 1);
    for (const read of this.#all()) {
      if (read.requester !== undefined) byClient.push(read.requester, Lane.SMALL, read);
    }
    const shed = new Set<Read>();
    while (byClient.size > 0 && shed.size < READS_SHED) shed.add(byClient.popHeaviest() as Read);
    this.#refuse(shed, errors.TooManyRequests);
  }

  /** Fails the waiting reads of the clients that `isChosen` selects. */
  withdraw(isChosen: (requester: Requester) => boolean, error: EtcdError): void {
    const reads = this.#all().filter(({ requester }) => requester && isChosen(requester));
    if (reads.length > 0) this.#refuse(new Set(reads), error);
  }

  #all(): Read[] {
    const inRounds = [...this.#confirmed, ...this.#rounds].flatMap(({ reads }) => reads);
    return [...inRounds, ...this.#waiting];
  }

  #refuse(reads: ReadonlySet<Read>, error: EtcdError): void {
    for (const holder of [...this.#confirmed, ...this.#rounds]) {
      holder.reads = holder.reads.filter((read) => !reads.has(read));
    }
    this.#waiting = this.#waiting.filter((read) => !reads.has(read));
    this.#size -= reads.size;
    for (const { waiter } of reads) waiter.refused(error);
  }

  /** Queues a follower's MsgReadIndex. Over the limit it is dropped, and the follower retries. */
  addForwarded(message: Message): void {
    if (this.#forwarded.length < READS_WAITING_MAX) this.#forwarded.push(message);
  }

  /**
   * Starts a round if reads are waiting and the limit on concurrent rounds allows it. On a local
   * network the limit is one.
   */
  start(nowMs: number): void {
    const roundsMax = Math.min(Math.max(1, this.#options.roundTripMs()), READ_ROUNDS_MAX);
    if (this.#rounds.length >= roundsMax || !this.isWaiting) return;
    const context = this.#newContext();
    if (!this.#options.ask(context)) return;
    const reads = this.#waiting;
    const forwarded = this.#forwarded;
    this.#waiting = [];
    this.#forwarded = [];
    this.#rounds.push({ context, reads, forwarded, askedAtMs: nowMs });
  }

  #newContext(): Buffer {
    this.#sequence += 1;
    return readRequestContext(this.#options.epoch, this.#sequence);
  }

  /**
   * Completes the confirmed round, and all earlier rounds too. That is safe because their reads
   * also arrived before the confirmed round started.
   */
  confirmed({ index, context }: ReadState): void {
    const at = this.#rounds.findIndex((round) => round.context.equals(context));
    for (const round of this.#rounds.splice(0, at + 1)) this.#end(round, index);
  }

  #end(round: Round, index: number): void {
    this.confirmations += 1;
    for (const asked of round.forwarded) this.#options.send(this.#answerTo(asked, index));
    if (index <= this.#options.applied()) return this.#answer(round.reads);
    this.#confirmed.push({ index, reads: round.reads });
  }

  #answerTo(asked: Message, index: number): Message {
    const message = emptyRaftMessage();
    message.type = MessageType.READ_INDEX_RESP;
    message.to = asked.from;
    message.from = this.#options.id;
    message.term = this.#options.term();
    message.index = index;
    message.entries = asked.entries;
    return message;
  }

  /** Answers the confirmed reads whose read index is at most the newly applied `index`. */
  appliedTo(index: number): void {
    while (this.#confirmed.length > 0) {
      const next = this.#confirmed[0] as Confirmed;
      if (next.index > index) return;
      this.#confirmed.shift();
      if (this.#probedRounds > 0) this.#probedRounds -= 1;
      this.#answer(next.reads);
    }
  }

  /**
   * Called after each part of a large entry is applied. Answers the health probes whose ReadIndex
   * round is already confirmed: the leader has a quorum, and this member is making progress.
   */
  sliceApplied(): void {
    this.slices += 1;
    const indexMax = this.#options.applied() + PROBE_LAG_ENTRIES_MAX;
    while (this.#probedRounds < this.#confirmed.length) {
      const next = this.#confirmed[this.#probedRounds] as Confirmed;
      if (next.index > indexMax) return;
      this.#probedRounds += 1;
      const probes = next.reads.filter(({ isProbe }) => isProbe);
      next.reads = next.reads.filter(({ isProbe }) => !isProbe);
      this.#answer(probes);
    }
  }

  #answer(reads: readonly Read[]): void {
    this.#size -= reads.length;
    for (const { waiter } of reads) waiter.done();
  }

  /**
   * Abandons the rounds in flight. Their local reads wait for the next one; followers resend
   * their forwarded reads to the new leader.
   */
  leaderChanged(): void {
    this.#waiting = [...this.#rounds.flatMap(({ reads }) => reads), ...this.#waiting];
    this.#rounds = [];
  }

  /** Retries the newest unanswered round, and fails the reads that arrived before `deadlineMs`. */
  tick(nowMs: number, deadlineMs: number, errorOf: (atMs: number) => EtcdError): void {
    this.#waiting = this.#expire(this.#waiting, deadlineMs, errorOf) as Read[];
    for (const confirmed of this.#confirmed) {
      confirmed.reads = this.#expire(confirmed.reads, deadlineMs, errorOf);
    }
    if (this.#rounds.length === 0) return;
    for (const round of this.#rounds) round.reads = this.#expire(round.reads, deadlineMs, errorOf);
    this.#rounds = this.#rounds.filter((round) => round.reads.length + round.forwarded.length > 0);
    const newest = this.#rounds.at(-1);
    const retryMs = Math.max(READ_RETRY_MS, LOST_AFTER_ROUND_TRIPS * this.#options.roundTripMs());
    if (newest !== undefined && nowMs - newest.askedAtMs >= retryMs) this.#askAgain(newest, nowMs);
  }

  /** Resends ReadIndex with the same context, so that a late response to any attempt counts. */
  #askAgain(round: Round, nowMs: number): void {
    this.slow += 1;
    round.askedAtMs = nowMs;
    this.#options.ask(round.context);
  }

  /** Fails the reads that arrived before `deadlineMs`, and returns the rest. */
  #expire(
    reads: readonly Read[],
    deadlineMs: number,
    errorOf: (atMs: number) => EtcdError,
  ): readonly Read[] {
    const oldest = reads[0];
    if (oldest === undefined || oldest.atMs > deadlineMs) return reads;
    const end = reads.findIndex(({ atMs }) => atMs > deadlineMs);
    const over = end < 0 ? reads : reads.slice(0, end);
    this.failed += over.length;
    this.#size -= over.length;
    for (const { waiter, atMs } of over) waiter.refused(errorOf(atMs));
    return end < 0 ? [] : reads.slice(end);
  }

  refuseAll(error: EtcdError): void {
    const reads = this.#all();
    this.#confirmed = [];
    this.#probedRounds = 0;
    this.#rounds = [];
    this.#waiting = [];
    this.#forwarded = [];
    this.#size = 0;
    for (const { waiter } of reads) waiter.refused(error);
  }
}
