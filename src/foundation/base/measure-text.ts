/** Formats counts, sizes and times. An unknown value is printed as "-". */
import { humanBytes } from "./human-bytes.ts";

const LONG_UNITS = [
  ["days", 86_400],
  ["h", 3_600],
  ["min", 60],
] as const;

/**
 * Formats a duration. Number.MAX_VALUE stands for an infinite duration, because JSON cannot
 * represent Infinity.
 */
export function secondsText(seconds: number | undefined): string {
  if (seconds === undefined) return "-";
  if (seconds >= Number.MAX_VALUE) return "very long";
  for (const [unit, length] of LONG_UNITS) {
    if (seconds >= 2 * length) return `${(seconds / length).toFixed(1)} ${unit}`;
  }
  return seconds < 1 ? `${Number((seconds * 1000).toPrecision(2))} ms` : `${seconds.toFixed(1)} s`;
}

export function bytesText(bytes: number | undefined): string {
  return bytes === undefined ? "-" : humanBytes(bytes);
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.\d+Z$/, "Z");
}
