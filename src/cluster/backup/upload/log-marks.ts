/**
 * Remembers when log entries were applied, by recording the log position (a mark) each time that a
 * WAL file would be due. A mark is kept until its entries are archived. Does no I/O.
 *
 * Entries have no timestamps, so a point-in-time restore can stop only at the end of a file. A
 * backlog, as after an outage of the backup location, is therefore split into files at these marks.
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
   * Returns the mark at which the next WAL file of a backlog must end: the first mark after
   * `index`, or the last mark within `spanMs` of that one. Returns undefined if there is no
   * backlog, that is, if the first mark is at most 1.5 log periods old.
   */
  overdueAfter(index: number, nowMs: number, spanMs = 0): Mark | undefined {
    const next = this.#marks.find((one) => one.index > index);
    if (next === undefined || nowMs - next.atMs <= 1.5 * this.#periodMs) return undefined;
    return this.#marks.findLast(({ atMs }) => atMs <= next.atMs + spanMs);
  }
}
