/**
 * A table of load counters by client or prefix name, in bounded memory. When it is full, its
 * lightest rows are merged ("folded") into one row, `other`, so totals stay exact. A row's weight
 * is its largest share of any counter: a client with few requests but most of the bytes is as heavy
 * as a client with most of the requests.
 */

export const COUNTERS = [
  "requests",
  "keyRequests",
  "failed",
  "bytesIn",
  "bytesOut",
  "events",
  "timeMs",
  "waitMs",
  "watches",
] as const;

export type Counts = Record<(typeof COUNTERS)[number], number>;

export class LoadCounters implements Counts {
  readonly name: string;
  /** Calls, and messages on a watch or keep-alive stream. */
  requests = 0;
  /** Requests that specify a key. This excludes the status requests of monitoring tools. */
  keyRequests = 0;
  failed = 0;
  bytesIn = 0;
  bytesOut = 0;
  events = 0;
  /** The time from arrival to response, summed over all requests. Includes `waitMs`. */
  timeMs = 0;
  waitMs = 0;
  /** Set only in reports: the watches that are open now. */
  watches = 0;
  /** Whether this row is no longer in use. If so, code that cached it must call `rowOf` again. */
  isClosed = false;

  constructor(name: string) {
    this.name = name;
  }

  add(more: Counts): void {
    this.requests += more.requests;
    this.keyRequests += more.keyRequests;
    this.failed += more.failed;
    this.bytesIn += more.bytesIn;
    this.bytesOut += more.bytesOut;
    this.events += more.events;
    this.timeMs += more.timeMs;
    this.waitMs += more.waitMs;
    this.watches += more.watches;
  }
}

const ROWS_MAX = 4_096;
const ROWS_AFTER_FOLD = 512;

export class LoadTable {
  readonly other = new LoadCounters("");
  #rows = new Map<string, LoadCounters>();

  get rows(): Iterable<LoadCounters> {
    return this.#rows.values();
  }

  has(name: string): boolean {
    return this.#rows.has(name);
  }

  /**
   * Returns the row for `name`, creating it if needed. Adding a row to a full table merges the
   * lightest rows into `other`, and closes them.
   */
  rowOf(name: string): LoadCounters {
    return this.#rows.get(name) ?? this.#insert(name);
  }

  #insert(name: string): LoadCounters {
    if (this.#rows.size >= ROWS_MAX) this.fold(ROWS_AFTER_FOLD);
    const row = new LoadCounters(detached(name));
    this.#rows.set(row.name, row);
    return row;
  }

  add(table: LoadTable): void {
    this.other.add(table.other);
    for (const row of table.rows) this.rowOf(row.name).add(row);
  }

  total(): LoadCounters {
    const total = new LoadCounters("");
    total.add(this.other);
    for (const row of this.rows) total.add(row);
    return total;
  }

  /**
   * Keeps the `count` heaviest rows, and adds the rest to `other`. A row whose weight exceeds
   * `COUNTERS.length / count` is always kept.
   */
  fold(count: number): void {
    if (this.#rows.size <= count) return;
    const total = this.total();
    const rows = [...this.rows];
    const weights = new Float64Array(rows.length);
    rows.forEach((row, at) => void (weights[at] = weightOf(row, total)));
    const sorted = weights.toSorted();
    const lightest = sorted[rows.length - count] as number;
    let ties = sorted.lastIndexOf(lightest) + 1 - (rows.length - count);
    this.#rows = new Map();
    rows.forEach((row, at) => {
      const weight = weights[at] as number;
      if (weight > lightest || (weight === lightest && ties-- > 0)) this.#rows.set(row.name, row);
      else {
        row.isClosed = true;
        this.other.add(row);
      }
    });
  }

  /** Marks all rows as closed, so that code that cached a row stops adding to it. */
  close(): void {
    for (const row of this.rows) row.isClosed = true;
  }
}

function weightOf(row: Counts, total: Counts): number {
  return Math.max(
    row.requests / (total.requests || 1),
    row.failed / (total.failed || 1),
    row.bytesIn / (total.bytesIn || 1),
    row.bytesOut / (total.bytesOut || 1),
    row.events / (total.events || 1),
    row.timeMs / (total.timeMs || 1),
    row.waitMs / (total.waitMs || 1),
    row.watches / (total.watches || 1),
  );
}

/** In V8, a substring this long or longer keeps its whole source alive, such as a 1 MB key. */
const SLICE_LENGTH_MIN = 13;

/**
 * Copies `name`, so that it does not retain the string that it was sliced from. Slicing a
 * concatenated string forces V8 to make the copy.
 */
function detached(name: string): string {
  return name.length < SLICE_LENGTH_MIN ? name : ` ${name}`.slice(1);
}
