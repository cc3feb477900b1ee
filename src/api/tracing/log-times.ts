/**
 * Records when recent Raft log entries were written and committed, for use in traces. A follower
 * learns which entry holds a client's write only when it applies that entry, so the trace must look
 * these times up afterwards.
 */
import type { Clock, LogProgress } from "#io";

/**
 * How many recent log writes, and how many commits, are remembered. The trace of an entry that was
 * written before those has no `disk` span.
 */
export const BATCHES_MAX = 1_024;

export interface LogWrite {
  readonly first: number;
  readonly last: number;
  readonly startMs: number;
  /** Undefined until the write is durable. */
  endMs: number | undefined;
}

export class LogTimes implements LogProgress {
  readonly #clock: Clock;
  readonly #writes: LogWrite[] = [];
  readonly #commits: { readonly index: number; readonly atMs: number }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  writing(first: number, last: number): void {
    append(this.#writes, { first, last, startMs: this.#clock.monotonicMs(), endMs: undefined });
  }

  durable(index: number): void {
    for (let at = this.#writes.length - 1; at >= 0; at -= 1) {
      const write = this.#writes[at] as LogWrite;
      if (write.endMs !== undefined) return;
      if (write.last <= index) write.endMs = this.#clock.monotonicMs();
    }
  }

  committed(index: number): void {
    append(this.#commits, { index, atMs: this.#clock.monotonicMs() });
  }

  /**
   * Returns the newest log write that includes entry `index`. An older write of the same index held
   * an entry that Raft has since replaced.
   */
  writeOf(index: number): Readonly<LogWrite> | undefined {
    return this.#writes.findLast(({ first, last }) => first <= index && index <= last);
  }

  /**
   * When entry `index` was committed. If its commit is no longer recorded, returns the time of the
   * oldest recorded commit.
   */
  committedAtMs(index: number): number | undefined {
    return this.#commits[this.#commits.findLastIndex((commit) => commit.index < index) + 1]?.atMs;
  }
}

function append<T>(list: T[], item: T): void {
  if (list.push(item) > BATCHES_MAX) list.shift();
}
