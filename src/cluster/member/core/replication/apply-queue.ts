/**
 * Applies committed entries in order, in bounded slices. The event loop runs between slices, so
 * that heartbeats and clients are not delayed.
 */
import { ALREADY_APPLIED, type Applying, type ApplyOutcome, decodeEntry } from "#apply";
import { assert, SlicedTask } from "#base";
import { EtcdError, errors } from "#errors";
import type { Timers } from "#io";
import { type Entry, EntryType, type RaftRequest } from "#wire";
import { APPLY_SLICE_ENTRIES } from "../common/limits.ts";
import type { Proposal, Proposals } from "./proposals.ts";

/** Applies committed entries. Throws only if the store is broken; see `isRepairable`. */
export interface Applier {
  /** Applies a request. `isWaited` is true if a client of this member is waiting for the result. */
  applyRequest(entry: Entry, request: RaftRequest, isWaited: boolean): Applying;
  /** The number of keys that the last request deleted, compared or read. */
  readonly lastWork: number;
  /** Applies a configuration change. Called only once its commit index is durable. */
  applyConfChange(entry: Entry): void;
  /** Applies an empty entry, which only advances the applied index. */
  pass(entry: Entry): void;
  /** Called after each run of applies, with the index of the last applied entry. */
  appliedTo(index: number): void;
}

/** Deleting or reading this many keys costs as much as applying one entry. */
const KEYS_PER_ENTRY = 4;

/** An entry that takes more than one slice, or waits for a disk read. */
interface LargeEntry {
  readonly task: SlicedTask<ApplyOutcome>;
  readonly waiter: Proposal["waiter"] | undefined;
}

interface Batch {
  readonly entries: readonly Entry[];
  readonly done: () => void;
  applied: number;
}

export interface ApplyQueueOptions {
  readonly timers: Timers;
  readonly proposals: Proposals;
  readonly applier: Applier;
  /** Whether applying is paused until `wake`, for example because store commits lag behind. */
  readonly isHeldBack: () => boolean;
  /**
   * Whether the commit index on disk covers `index`. If not, starts writing it, and `wake` is
   * called when the write completes.
   */
  readonly ensureCommit: (index: number) => boolean;
  /**
   * Whether `error` means that the store is corrupt and will be replaced. If so, the failed entry
   * is applied again afterward.
   */
  readonly isRepairable: (error: Error) => boolean;
  /** Called after each part of a large entry is applied, except the last. */
  readonly onSlice: () => void;
  readonly onBroken: (error: unknown) => void;
}

export class ApplyQueue {
  readonly #options: ApplyQueueOptions;
  #batches: Batch[] = [];
  #isScheduled = false;
  #isStopped = false;
  /** The current slice's remaining budget, in entries and transaction operations. */
  #left = 0;
  /** The entry that is half applied, if any. It is finished even while `isHeldBack` is true. */
  #large: LargeEntry | undefined;
  #lastQueuedIndex = 0;

  constructor(options: ApplyQueueOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0;
  }

  /** Whether an entry is partly applied. */
  get isWithinEntry(): boolean {
    return this.#large !== undefined;
  }

  /** Queues entries, and calls `done` when all of them are applied. */
  push(entries: readonly Entry[], done: () => void): void {
    const first = entries[0];
    if (first !== undefined) {
      assert(first.index > this.#lastQueuedIndex, "entries must be queued once, in log order");
      this.#lastQueuedIndex = first.index + entries.length - 1;
    }
    this.#batches.push({ entries, done, applied: 0 });
    if (!this.#isScheduled) this.#step();
  }

  /** Resumes applying after a pause. */
  wake(): void {
    if (!this.#isScheduled && this.#batches.length > 0) this.#schedule();
  }

  /** Completes the queued batches without applying them: an incoming snapshot covers them. */
  skipQueued(): void {
    assert(!this.isWithinEntry, "a partly applied entry must be finished first");
    const passed = this.#batches;
    this.#batches = [];
    for (const batch of passed) batch.done();
  }

  stop(): void {
    const large = this.#large;
    this.#isStopped = true;
    this.#batches = [];
    this.#large = undefined;
    large?.task.cancel();
    large?.waiter?.refused(errors.Stopped);
  }

  #schedule(): void {
    this.#isScheduled = true;
    const resume = (): void => {
      this.#isScheduled = false;
      this.#step();
    };
    const wait = this.#large?.task.wait;
    if (wait === undefined) this.#options.timers.soon(resume);
    else void wait.then(() => this.#options.timers.soon(resume));
  }

  #step(): void {
    if (this.#isStopped) return;
    // Never pause within an entry: the store cannot commit until that entry is fully applied.
    if (!this.isWithinEntry && (this.#options.isHeldBack() || this.#isAwaitingCommit())) return;
    // Entries queued by a batch's `done` callback are applied in a later event-loop iteration.
    this.#isScheduled = true;
    try {
      this.#applySlice();
    } catch (error) {
      if (!(error instanceof Error) || !this.#options.isRepairable(error)) {
        this.stop();
        this.#options.onBroken(error);
      }
    }
    this.#isScheduled = false;
    if (this.#batches.length > 0) this.#schedule();
  }

  #isAwaitingCommit(): boolean {
    const batch = this.#batches[0];
    const next = batch?.entries[batch.applied];
    return next !== undefined && !this.#mayApply(next);
  }

  #mayApply(entry: Entry): boolean {
    return entry.type === EntryType.NORMAL || this.#options.ensureCommit(entry.index);
  }

  #applySlice(): void {
    const finished: Batch[] = [];
    try {
      this.#applyEntries(finished);
    } finally {
      // Even if an entry threw, complete the earlier batches, or Raft keeps counting their bytes as
      // in flight.
      for (const batch of finished) batch.done();
    }
  }

  #applyEntries(finished: Batch[]): void {
    this.#left = APPLY_SLICE_ENTRIES;
    let last = 0;
    while (this.#left > 0 && this.#batches.length > 0) {
      const batch = this.#batches[0] as Batch;
      while (this.#left > 0 && batch.applied < batch.entries.length) {
        const entry = batch.entries[batch.applied] as Entry;
        if (!this.#mayApply(entry)) break;
        this.#left -= 1;
        if (this.#large === undefined) this.#apply(entry);
        else this.#continue(this.#large);
        if (this.isWithinEntry) break;
        batch.applied += 1;
        last = entry.index;
      }
      if (batch.applied < batch.entries.length) break;
      this.#batches.shift();
      finished.push(batch);
    }
    if (last > 0) this.#options.applier.appliedTo(last);
  }

  /** Throws for an entry that this member cannot apply, which stops it. */
  #apply(entry: Entry): void {
    const { applier, proposals } = this.#options;
    proposals.reached(entry);
    if (entry.type !== EntryType.NORMAL) return applier.applyConfChange(entry);
    if (entry.data.length === 0) return applier.pass(entry);
    const proposal = proposals.claim(entry.data);
    const request = proposal === undefined ? decodeEntry(entry) : proposal.request;
    const { operation } = request;
    if (operation.kind === "txn") {
      this.#left -= Math.max(operation.txn.success.length, operation.txn.failure.length);
    }
    const waiter = proposal?.waiter;
    proposal?.requester?.trace?.applying(entry.index);
    let outcome: Applying;
    try {
      outcome = applier.applyRequest(entry, request, waiter !== undefined);
    } catch (error) {
      // `Proposals` no longer tracks this proposal, so its waiter must be answered here.
      waiter?.refused(errors.Stopped);
      throw error;
    }
    this.#left -= Math.floor(applier.lastWork / KEYS_PER_ENTRY);
    if (outcome instanceof SlicedTask) this.#large = { task: outcome, waiter };
    else answer(waiter, outcome);
  }

  /** Applies the next part of a large entry, and nothing else in this event-loop iteration. */
  #continue(large: LargeEntry): void {
    this.#left = 0;
    this.#large = undefined;
    let outcome: ApplyOutcome | undefined;
    try {
      outcome = large.task.step();
    } catch (error) {
      large.waiter?.refused(errors.Stopped);
      throw error;
    }
    if (outcome !== undefined) return answer(large.waiter, outcome);
    this.#large = large;
    this.#options.onSlice();
  }
}

function answer(waiter: LargeEntry["waiter"], outcome: ApplyOutcome): void {
  if (waiter === undefined) return;
  // Report a timeout if the entry was already applied in a store received from a peer, because its
  // result is unknown here.
  if (outcome === ALREADY_APPLIED) waiter.refused(errors.Timeout);
  else if (outcome instanceof EtcdError) waiter.refused(outcome);
  else waiter.done(outcome);
}
