/**
 * Applies committed entries in order, in bounded slices. The event loop runs between slices, so
 * that heartbeats and clients are not delayed.
 */
import {
  ALREADY_APPLIED,
  type Applying,
  type ApplyOutcome,
  decodeEntry,
} from "../../apply/index.ts";
import { assert, SlicedTask } from "../../base/index.ts";
import { EtcdError, errors } from "../../errors/index.ts";
import type { Timers } from "../../io/index.ts";
import { type Entry, EntryType, type RaftRequest } from "../../wire/index.ts";
import { APPLY_SLICE_ENTRIES } from "../limits.ts";
import type { Proposal, Proposals } from "./proposals.ts";

/** What becomes of a committed entry. Throws only when the store is broken: then all stops. */
export interface Applier {
  /** `isWaited`: a client of this member waits for the outcome. */
  applyRequest(entry: Entry, request: RaftRequest, isWaited: boolean): Applying;
  /** Keys that the last request deleted, compared or read. */
  readonly lastWork: number;
  /** A change of the configuration: handed over when no crash takes it back. */
  applyConfChange(entry: Entry): void;
  /** An empty entry: it only moves the applied index. */
  pass(entry: Entry): void;
  /** A slice was applied, up to `index`. */
  appliedTo(index: number): void;
}

/** Keys that cost as much to delete or read as one entry costs to apply. */
const KEYS_PER_ENTRY = 4;

/** An entry that takes more than one slice. */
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
  /** The store is behind: nothing is applied until `wake`. */
  readonly isHeldBack: () => boolean;
  /** Whether the disk knows that `index` is committed. If not, it will, and `wake` follows. */
  readonly ensureCommit: (index: number) => boolean;
  /** The store is damaged and will be replaced: the same entry is applied again when it is. */
  readonly isHealable: (error: Error) => boolean;
  /** A slice of a large entry was applied, and more follow. */
  readonly onSlice: () => void;
  readonly onBroken: (error: unknown) => void;
}

export class ApplyQueue {
  readonly #options: ApplyQueueOptions;
  #batches: Batch[] = [];
  #isPlanned = false;
  #isStopped = false;
  /** What the present slice may still do: entries, and the operations of transactions. */
  #left = 0;
  /** The next entry of the first batch, if it is half applied. Nothing holds it back. */
  #large: LargeEntry | undefined;
  #lastQueuedIndex = 0;

  constructor(options: ApplyQueueOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0;
  }

  /** An entry is half applied. */
  get isWithinEntry(): boolean {
    return this.#large !== undefined;
  }

  /** `done` is called when all of them are applied. */
  push(entries: readonly Entry[], done: () => void): void {
    const first = entries[0];
    if (first !== undefined) {
      assert(first.index > this.#lastQueuedIndex, "entries are queued in log order, each once");
      this.#lastQueuedIndex = first.index + entries.length - 1;
    }
    this.#batches.push({ entries, done, applied: 0 });
    if (!this.#isPlanned) this.#step();
  }

  /** The store has caught up. */
  wake(): void {
    if (!this.#isPlanned && this.#batches.length > 0) this.#plan();
  }

  /** What waits is not applied any more: all of it is in a state that is about to be taken over. */
  passOver(): void {
    assert(!this.isWithinEntry, "an entry that was begun is finished");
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

  #plan(): void {
    this.#isPlanned = true;
    this.#options.timers.soon(() => {
      this.#isPlanned = false;
      this.#step();
    });
  }

  #step(): void {
    if (this.#isStopped) return;
    // The store cannot catch up before a half-applied entry has ended.
    if (!this.isWithinEntry && (this.#options.isHeldBack() || this.#isAwaitingCommit())) return;
    // What `done` pushes is applied in its own turn.
    this.#isPlanned = true;
    try {
      this.#applySlice();
    } catch (error) {
      if (!(error instanceof Error) || !this.#options.isHealable(error)) {
        this.stop();
        this.#options.onBroken(error);
      }
    }
    this.#isPlanned = false;
    if (this.#batches.length > 0) this.#plan();
  }

  #isAwaitingCommit(): boolean {
    const batch = this.#batches[0];
    const next = batch?.entries[batch.applied];
    return next !== undefined && !this.#isCertain(next);
  }

  #isCertain(entry: Entry): boolean {
    return entry.type === EntryType.NORMAL || this.#options.ensureCommit(entry.index);
  }

  #applySlice(): void {
    const finished: Batch[] = [];
    try {
      this.#applyEntries(finished);
    } finally {
      // Those before a damaged record are done for good: their bytes count until they are told.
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
        if (!this.#isCertain(entry)) break;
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
    if (entry.type !== EntryType.NORMAL) return applier.applyConfChange(entry);
    if (entry.data.length === 0) return applier.pass(entry);
    const proposal = proposals.claim(entry.data);
    const request = proposal === undefined ? decodeEntry(entry) : proposal.request;
    const { operation } = request;
    if (operation.kind === "txn") {
      this.#left -= Math.max(operation.txn.success.length, operation.txn.failure.length);
    }
    const waiter = proposal?.waiter;
    let outcome: Applying;
    try {
      outcome = applier.applyRequest(entry, request, waiter !== undefined);
    } catch (error) {
      // It was claimed, so that nobody else knows of it any more.
      waiter?.refused(errors.Stopped);
      throw error;
    }
    this.#left -= Math.floor(applier.lastWork / KEYS_PER_ENTRY);
    if (outcome instanceof SlicedTask) this.#large = { task: outcome, waiter };
    else answer(waiter, outcome);
  }

  /** One more slice of a large entry, and nothing else in this turn. */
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
  // Its effect came with another member's store, and its answer is not known here.
  if (outcome === ALREADY_APPLIED) waiter.refused(errors.Timeout);
  else if (outcome instanceof EtcdError) waiter.refused(outcome);
  else waiter.done(outcome);
}
