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

/** Formats a duration as Go does: `2.345678ms`, `1m30s`, `0s`. */
export function formatDuration(ms: number): string {
  const ns = Math.round(Math.abs(ms) * 1e6);
  const sign = ms < 0 ? "-" : "";
  if (ns === 0) return "0s";
  if (ns < 1e3) return `${sign}${ns}ns`;
  if (ns < 1e6) return `${sign}${trimmed(ns / 1e3, 3)}µs`;
  if (ns < 1e9) return `${sign}${trimmed(ns / 1e6, 6)}ms`;
  const hours = Math.floor(ns / 3.6e12);
  const minutes = Math.floor((ns % 3.6e12) / 6e10);
  const seconds = `${trimmed((ns % 6e10) / 1e9, 9)}s`;
  if (hours > 0) return `${sign}${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${sign}${minutes}m${seconds}` : `${sign}${seconds}`;
}

function trimmed(value: number, decimals: number): string {
  return String(Number(value.toFixed(decimals)));
}
