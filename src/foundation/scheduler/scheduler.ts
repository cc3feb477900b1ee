/**
 * Shares the main thread among clients by the time that their work takes.
 *
 * Client work gets a time budget in each iteration of the event loop (a turn). A request runs at
 * once if budget is left and no other request is waiting. Otherwise it waits in a `FairQueue`. Work
 * that bypasses the scheduler, such as Raft messages, lease renewals and probes, is delayed by at
 * most one turn's budget.
 *
 * Invariant: a turn is scheduled whenever a job waits.
 */
import { assert, exponentialBounds, Histogram } from "#base";
import type { Clock, Timers } from "#io";
import { Contention } from "./contention.ts";
import { FairQueue } from "./fair-queue.ts";
import { Lane, laneOf, type Requester } from "./requester.ts";

/** The time that client work may take in one iteration of the event loop. */
const TURN_MS = 4;
/**
 * While a light client competes with heavy clients, client work gets a shorter time budget per
 * event-loop iteration. The budget is this share of the time that the rest of the iteration took,
 * between CONTENDED_TURN_MS_MIN and TURN_MS. It scales so that work outside the scheduler cannot
 * starve the queue.
 */
const CONTENDED_SHARE = 0.5;
const CONTENDED_TURN_MS_MIN = 0.5;
/** How long one client's work may run before the fair queue moves on to the next client. */
const QUANTUM_MS = 0.1;
/** The minimum charge for a job, so that a turn ends even if the clock does not advance. */
const JOB_MS_MIN = 0.001;
/**
 * If a job is shorter than this, the cost reported to `Contention` is estimated from the request's
 * size, because the measured time is mostly noise.
 */
const TIMED_MS_MIN = 0.25;
const ESTIMATED_MS_PER_BYTE = 0.01 / 1_024;
/** The memory charged for a waiting request in addition to its own bytes. */
export const REQUEST_OVERHEAD_BYTES = 1_024;
/**
 * The limit on the total size of waiting requests. If it is exceeded, the heaviest client's
 * requests fail with `too many requests`.
 */
export const WAITING_BYTES_MAX = 128 * 1024 * 1024;

/** A unit of client work. Exactly one of its methods is called, once. Neither may throw. */
export interface Job {
  run(): void;
  /** Called instead of `run` if the queue is full and this job belongs to the heaviest client. */
  refuse(): void;
}

interface Waiting {
  readonly requester: Requester;
  readonly lane: Lane;
  readonly job: Job;
  /**
   * The bytes charged against the queue limit. It is 0 for a continuation of long work (see
   * `later`), which is therefore never refused.
   */
  readonly weight: number;
  readonly sinceMs: number;
}

export class Scheduler {
  /** How long jobs waited. Those that ran at once are not counted. */
  readonly waitSeconds = new Histogram(exponentialBounds(0.000_25, 2, 14));
  /** Jobs that were refused because the queue was full. */
  refused = 0;
  readonly #clock: Clock;
  readonly #timers: Pick<Timers, "soon">;
  readonly #waitingBytesMax: number;
  readonly #queue = new FairQueue<Waiting>(QUANTUM_MS, ({ weight }) => weight);
  readonly #contention = new Contention();
  /**
   * Continuations of long work, held back until the next turn so that sockets are flushed between
   * two slices of the work.
   */
  #slices: Waiting[] = [];
  #spentMs = 0;
  #contendedTurnMs = CONTENDED_TURN_MS_MIN;
  /** When the last turn ended, if it left work waiting. */
  #yieldedAtMs: number | undefined;
  #isScheduled = false;
  #isInJob = false;

  constructor(clock: Clock, timers: Pick<Timers, "soon">, budgetBytes = WAITING_BYTES_MAX) {
    this.#waitingBytesMax = Math.min(budgetBytes, WAITING_BYTES_MAX);
    this.#clock = clock;
    this.#timers = timers;
  }

  get waiting(): number {
    return this.#queue.size + this.#slices.length;
  }

  /** Whether a light client has recently competed with heavy clients. */
  get isContended(): boolean {
    return this.#contention.isContended;
  }

  /** The time that client work may take in one iteration of the event loop. */
  get turnMs(): number {
    return this.isContended ? this.#contendedTurnMs : TURN_MS;
  }

  /** Runs the job for a request of size `bytes` at once if the budget allows, or else queues it. */
  submit(requester: Requester, bytes: number, job: Job): void {
    // Run a job submitted by another job at once. Its time is charged to the outer job.
    if (this.#isInJob) return job.run();
    const lane = laneOf(bytes);
    const weight = bytes + REQUEST_OVERHEAD_BYTES;
    const nowMs = this.#clock.monotonicMs();
    if (this.#queue.size === 0 && this.#spentMs < this.turnMs) {
      this.#run(requester, lane, weight, job, nowMs);
      return;
    }
    this.#queue.push(requester, lane, { requester, lane, job, weight, sinceMs: nowMs });
    this.#schedule();
    while (this.#queue.weight > this.#waitingBytesMax) {
      this.refused += 1;
      this.#queue.popHeaviest()?.job.refuse();
    }
  }

  /** Runs the next slice of long work in a later event-loop iteration. `run` must not throw. */
  later(requester: Requester, run: () => void): void {
    const job = { run, refuse: neverRefused };
    const sinceMs = this.#clock.monotonicMs();
    this.#slices.push({ requester, lane: Lane.SLICES, job, weight: 0, sinceMs });
    this.#schedule();
  }

  /**
   * Includes a request in the detection of contention (`isContended`), although this scheduler does
   * not run it. An example is a proposal that a follower has forwarded.
   */
  observe({ peer }: Requester, bytes: number): void {
    const cost = (bytes + REQUEST_OVERHEAD_BYTES) * ESTIMATED_MS_PER_BYTE;
    this.#contention.add(peer.address, laneOf(bytes), cost, this.#clock.monotonicMs());
  }

  /** Call periodically, so that `isContended` is cleared even if no more requests arrive. */
  tick(nowMs: number): void {
    this.#contention.tick(nowMs);
  }

  /** Runs a job and accounts for its duration. Returns the time at which it ended. */
  #run({ peer }: Requester, lane: Lane, weight: number, job: Job, startMs: number): number {
    this.#isInJob = true;
    try {
      job.run();
    } finally {
      this.#isInJob = false;
    }
    const endMs = this.#clock.monotonicMs();
    const tookMs = endMs - startMs;
    const estimateMs = Math.max(weight, REQUEST_OVERHEAD_BYTES) * ESTIMATED_MS_PER_BYTE;
    this.#contention.add(peer.address, lane, tookMs < TIMED_MS_MIN ? estimateMs : tookMs, endMs);
    this.#spentMs += Math.max(tookMs, JOB_MS_MIN);
    // Schedule a turn, which renews the budget, only when the budget is used up. That avoids
    // needless turns under light load.
    if (this.#spentMs >= this.turnMs) this.#schedule();
    return endMs;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.soon(this.#turn);
  }

  readonly #turn = (): void => {
    const queue = this.#queue;
    for (const slice of this.#slices) queue.push(slice.requester, slice.lane, slice);
    this.#slices = [];
    this.#spentMs = 0;
    let nowMs = this.#clock.monotonicMs();
    const shareMs = (nowMs - (this.#yieldedAtMs ?? nowMs)) * CONTENDED_SHARE;
    this.#contendedTurnMs = Math.min(Math.max(shareMs, CONTENDED_TURN_MS_MIN), TURN_MS);
    while (queue.size > 0 && this.#spentMs < this.turnMs) {
      const { requester, lane, weight, job, sinceMs } = queue.shift() as Waiting;
      const startMs = nowMs;
      requester.meter?.waited(startMs - sinceMs);
      this.waitSeconds.observe((startMs - sinceMs) / 1000);
      nowMs = this.#run(requester, lane, weight, job, startMs);
      queue.charge(Math.max(nowMs - startMs, JOB_MS_MIN));
    }
    this.#spentMs = 0;
    this.#isScheduled = false;
    this.#yieldedAtMs = this.waiting > 0 ? nowMs : undefined;
    if (this.waiting > 0) this.#schedule();
  };
}

function neverRefused(): void {
  assert(false, "scheduler: a slice has no weight, so it is never the heaviest");
}
