/**
 * The columns of the table in which `ctl top` and the console show the request load by client or by
 * key prefix.
 */
import { humanBytes } from "#base";
import type { LoadRates } from "./load.ts";

export interface LoadColumn {
  /** What a user types to sort by this column. */
  readonly name: string;
  readonly title: string;
  readonly field: keyof LoadRates;
  readonly text: (value: number) => string;
}

function rateText(rate: number): string {
  if (rate === 0 || rate >= 9.95) return rate.toFixed(0);
  return rate < 0.05 ? "<0.1" : rate.toFixed(1);
}

function bytesText(bytes: number): string {
  return humanBytes(Math.ceil(bytes));
}

function timeText(ms: number): string {
  return ms < 1_000 ? `${rateText(ms)} ms` : `${rateText(ms / 1_000)} s`;
}

export const LOAD_COLUMNS: readonly LoadColumn[] = [
  { name: "requests", title: "Req/s", field: "requestsPerSecond", text: rateText },
  { name: "failed", title: "Fail/s", field: "failedPerSecond", text: rateText },
  { name: "in", title: "In/s", field: "bytesInPerSecond", text: bytesText },
  { name: "out", title: "Out/s", field: "bytesOutPerSecond", text: bytesText },
  { name: "watches", title: "Watches", field: "watches", text: String },
  { name: "events", title: "Events/s", field: "eventsPerSecond", text: rateText },
  { name: "time", title: "Time/s", field: "timeMsPerSecond", text: timeText },
  { name: "wait", title: "Wait/s", field: "waitMsPerSecond", text: timeText },
];

/** Formats the cells of one row. For a past period, open watches are unknown and shown as "-". */
export function loadCells(rates: LoadRates, isPast: boolean): string[] {
  return LOAD_COLUMNS.map(({ field, text }) =>
    isPast && field === "watches" ? "-" : text(rates[field]),
  );
}

export function isIdle(rates: LoadRates): boolean {
  return LOAD_COLUMNS.every(({ field }) => rates[field] === 0);
}
