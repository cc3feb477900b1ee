/** Counts and reports one member's load, by client and by key prefix. */
import { bytesFromLatin1, type Key, LogBudget, quote } from "#base";
import type { Clock, LogFields, Logger, Timer, Timers } from "#io";
import { LoadWindows, MINUTE_MS, SLOTS } from "./windows.ts";
import { type Counts, COUNTERS } from "./table.ts";

export const RETAINED_SECONDS = (SLOTS * MINUTE_MS) / 1000;

export type Grouping = "client" | "prefix";

export interface LoadOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Requests that take longer are logged. */
  readonly slowMs: number;
}

export interface LoadReport {
  /** The length of the period that was counted; 0 if the member was not running then. */
  readonly seconds: number;
  /** How long ago the period ended. */
  readonly agoSeconds: number;
  /**
   * The clients or prefixes with the most load, unsorted. Names are printable: other bytes are
   * escaped as in Go.
   */
  readonly rows: readonly (Counts & { readonly name: string })[];
  /** The combined load of everything that is not in `rows`. */
  readonly other: Counts;
}

export class ClientLoad {
  readonly clients: LoadWindows;
  readonly prefixes: LoadWindows;
  readonly clock: Clock;
  readonly slowMs: number;
  readonly #logger: Logger;
  readonly #warnings = new LogBudget();
  readonly #timer: Timer;

  constructor({ clock, timers, logger, slowMs }: LoadOptions) {
    this.clock = clock;
    this.slowMs = slowMs;
    this.#logger = logger;
    this.clients = new LoadWindows(clock.monotonicMs());
    this.prefixes = new LoadWindows(clock.monotonicMs());
    this.#timer = timers.every(1_000, () => {
      const nowMs = clock.monotonicMs();
      this.clients.tick(nowMs);
      this.prefixes.tick(nowMs);
    });
  }

  report(by: Grouping, seconds: number, agoSeconds = 0): LoadReport {
    const history = by === "client" ? this.clients : this.prefixes;
    const { table, startMs, endMs } = history.sum(seconds * 1000, agoSeconds * 1000);
    const textOf = by === "client" ? escaped : keyText;
    return {
      seconds: Math.round(endMs - startMs) / 1000,
      agoSeconds: Math.round(this.clock.monotonicMs() - endMs) / 1000,
      rows: Array.from(table.rows, (row) => ({ name: textOf(row.name), ...countsOf(row) })),
      other: countsOf(table.other),
    };
  }

  /** Logs a slow request, unless too many were logged in this second. */
  warnSlow(nowMs: number, fields: () => LogFields): void {
    if (this.#warnings.take(nowMs)) this.#logger.warn("request stats", fields());
  }

  close(): void {
    this.#timer.cancel();
  }
}

export function escaped(name: string | Buffer): string {
  return quote(name).slice(1, -1);
}

export function keyText(key: Key): string {
  return escaped(bytesFromLatin1(key));
}

function countsOf(row: Counts): Counts {
  const rounded = COUNTERS.map((name) => [name, Math.round(row[name] * 1000) / 1000]);
  return Object.fromEntries(rounded) as Counts;
}
