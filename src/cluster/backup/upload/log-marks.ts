/**
 * Records the log position once per log period, and keeps each mark until it is archived. Pure.
 *
 * Entries carry no time, so a restore to a time can stop only at the end of a file. A backlog, as
 * after an outage of the location, is therefore cut into files at these marks.
 */
import type { Lineage } from "#lineage";
import type { LogPoint } from "#wal";

/**
 * Above this many marks, every second one is dropped. This also bounds the number of files of a
 * backlog.
 */
const MARKS_MAX = 1_024;

/** The last applied entry, and the revision after it, at one moment. */
export interface Mark extends LogPoint {
  readonly revision: number;
  readonly lineage: Lineage;
  readonly timeMs: number;
  /** The same moment on the monotonic clock. */
  readonly atMs: number;
}

export class LogMarks {
  readonly #periodMs: number;
  #stepMs: number;
  #marks: Mark[] = [];

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
    this.#stepMs = periodMs;
  }

  /**
   * Records the current log position, and drops the marks up to `archivedIndex`. Call it several
   * times per log period.
   */
  record(now: Mark, archivedIndex: number): void {
    const marks = this.#marks;
    while ((marks[0]?.index ?? Infinity) <= archivedIndex) marks.shift();
    const last = marks.at(-1);
    if (last === undefined) this.#stepMs = this.#periodMs;
    if (now.index <= (last?.index ?? archivedIndex)) return;
    if (last !== undefined && now.atMs - last.atMs < this.#stepMs) return;
    marks.push(now);
    if (marks.length <= MARKS_MAX) return;
    this.#marks = marks.filter((_, at) => at % 2 === 0);
    this.#stepMs *= 2;
  }

  clear(): void {
    this.#marks = [];
  }

  /**
   * If the entries after `index` have waited for well over a period, returns the mark at which
   * their WAL file must end: the next mark, or the last one within `spanMs` after it.
   */
  overdueAfter(index: number, nowMs: number, spanMs = 0): Mark | undefined {
    const next = this.#marks.find((one) => one.index > index);
    if (next === undefined || nowMs - next.atMs <= 1.5 * this.#periodMs) return undefined;
    return this.#marks.findLast(({ atMs }) => atMs <= next.atMs + spanMs);
  }
}
