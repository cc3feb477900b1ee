/** Numbers of several rounds put together: medians, and ratios of what ran side by side. */
import type { Figures } from "./cases.ts";

/** Of one round: ours, theirs. */
export type Pair = readonly [Figures, Figures];

/** Upper ends of the classes, as shares of the processors' time. */
const STOLEN_MAXES = [0.02, 0.05, 0.1, 0.2, 1];

/** NaN when there is nothing. */
export function median(values: readonly number[]): number {
  if (values.length === 0) return Number.NaN;
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] as number;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2;
}

/**
 * The median of ours[i] / theirs[i]. Each pair ran one right after the other, so what drifts on the
 * machine between rounds (other work, a warm disk, clock speed) cancels out of each ratio.
 * Rounds that only one side has are left out; NaN when no pair is left.
 */
export function pairedRatio(ours: readonly number[], theirs: readonly number[]): number {
  const ratios: number[] = [];
  for (let round = 0; round < Math.min(ours.length, theirs.length); round += 1) {
    const ratio = (ours[round] as number) / (theirs[round] as number);
    if (Number.isFinite(ratio)) ratios.push(ratio);
  }
  return median(ratios);
}

/** The geometric mean of ours[i] / theirs[i], and its standard error as a part of it. */
export function meanRatio(
  ours: readonly number[],
  theirs: readonly number[],
): { ratio: number; error: number } {
  const logs = ours.map((value, round) => Math.log(value / (theirs[round] as number)));
  const mean = sum(logs) / logs.length;
  const variance = sum(logs.map((log) => (log - mean) ** 2)) / Math.max(1, logs.length - 1);
  return { ratio: Math.exp(mean), error: Math.sqrt(variance / logs.length) };
}

/** By what the host took during both runs, least first. No pair is left out, no class empty. */
export function pairsByStolen(pairs: readonly Pair[]): { stolenMax: number; members: Pair[] }[] {
  const classOf = ([ours, theirs]: Pair): number => {
    const stolen = ((ours.stolen ?? 0) + (theirs.stolen ?? 0)) / 2;
    return STOLEN_MAXES.find((stolenMax) => stolen <= stolenMax) ?? 1;
  };
  return STOLEN_MAXES.map((stolenMax) => ({
    stolenMax,
    members: pairs.filter((pair) => classOf(pair) === stolenMax),
  })).filter(({ members }) => members.length > 0);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
