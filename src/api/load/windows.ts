/**
 * The last hour's load, either by client or by prefix. The last minute is kept at a resolution of
 * one second, and the rest at a resolution of one minute.
 */
import { type LoadCounters, LoadTable } from "./table.ts";

export const SLOTS = 60;
export const MINUTE_MS = 60_000;
/** The maximum number of rows that are kept for each past second or minute, or put in a report. */
const ROWS_KEPT = 100;
const RECENT_ROWS = 256;
/**
 * A client or prefix whose only load is open watches gets a row in a report if it has at least this
 * share of all watches.
 */
const WATCH_SHARE_MIN = 0.001;

/** The counts between two monotonic times. */
export interface Period {
  readonly table: LoadTable;
  readonly startMs: number;
  readonly endMs: number;
}

export class LoadWindows {
  #live = new LoadTable();
  #liveStartMs: number;
  /**
   * A cache of recently used rows of `#live`. It avoids slicing and hashing a name for each
   * request, which costs more than the counting itself.
   */
  readonly #recent = Array.from<LoadCounters | undefined>({ length: RECENT_ROWS });
  #minute = new LoadTable();
  #minuteStartMs: number;
  readonly #seconds: Period[] = [];
  readonly #minutes: Period[] = [];
  /** The number of open watches per client or prefix. Names without a watch are removed. */
  readonly #watches = new Map<string, number>();
  #watchCount = 0;

  constructor(nowMs: number) {
    this.#liveStartMs = nowMs;
    this.#minuteStartMs = nowMs;
  }

  /** The current row for the first `length` characters of `text`. A cache hit allocates nothing. */
  rowOf(text: string, length = text.length): LoadCounters {
    const tail = text.charCodeAt(length - 1) + 7 * text.charCodeAt(Math.max(0, length - 3));
    const slot = (tail + 31 * length) & (RECENT_ROWS - 1);
    const recent = this.#recent[slot];
    if (recent?.isClosed === false && recent.name.length === length) {
      if (text.startsWith(recent.name)) return recent;
    }
    const row = this.#live.rowOf(text.slice(0, length));
    this.#recent[slot] = row;
    return row;
  }

  addWatches(name: string, change: number): void {
    const count = (this.#watches.get(name) ?? 0) + change;
    if (count === 0) this.#watches.delete(name);
    else this.#watches.set(name, count);
    this.#watchCount += change;
  }

  /** Ends the current second. */
  tick(nowMs: number): void {
    const table = this.#live;
    table.close();
    this.#minute.add(table);
    keep(this.#seconds, { table, startMs: this.#liveStartMs, endMs: nowMs });
    this.#live = new LoadTable();
    this.#liveStartMs = nowMs;
    if (nowMs - this.#minuteStartMs < MINUTE_MS) return;
    keep(this.#minutes, { table: this.#minute, startMs: this.#minuteStartMs, endMs: nowMs });
    this.#minute = new LoadTable();
    this.#minuteStartMs = nowMs;
  }

  /**
   * Sums the load over a period that is `lengthMs` long and ended `agoMs` before the last tick. A
   * period that reaches back more than a minute is widened to the whole minutes that it overlaps.
   *
   * Past watch counts are not stored. The result has the current counts if `agoMs` is 0, and none
   * otherwise.
   */
  sum(lengthMs: number, agoMs: number): Period {
    const toMs = this.#liveStartMs - agoMs;
    const fromMs = toMs - lengthMs;
    const minute = { table: this.#minute, startMs: this.#minuteStartMs, endMs: this.#liveStartMs };
    // Ignore periods that overlap the range by under half a second, since the timer fires late.
    const periods = (
      lengthMs + agoMs <= MINUTE_MS ? this.#seconds : [...this.#minutes, minute]
    ).filter(({ startMs, endMs }) => endMs > fromMs + 500 && startMs <= toMs - 500);
    const table = new LoadTable();
    for (const period of periods) table.add(period.table);
    for (const [name, count] of agoMs === 0 ? this.#watches : []) {
      const hasRow = count >= this.#watchCount * WATCH_SHARE_MIN || table.has(name);
      (hasRow ? table.rowOf(name) : table.other).watches += count;
    }
    table.fold(ROWS_KEPT);
    return { table, startMs: periods[0]?.startMs ?? toMs, endMs: periods.at(-1)?.endMs ?? toMs };
  }
}

function keep(periods: Period[], period: Period): void {
  period.table.fold(ROWS_KEPT);
  periods.push(period);
  if (periods.length > SLOTS) periods.shift();
}
