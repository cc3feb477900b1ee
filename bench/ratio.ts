/** Statistics over several rounds: medians, and ratios of paired runs. */
import type { Figures } from "./cases.ts";

/** The results of one round: Holdfast's, then the baseline's. */
export type Pair = readonly [Figures, Figures];

/** The upper bounds of the steal-time groups, as fractions of CPU time. */
const STOLEN_MAXES = [0.02, 0.05, 0.1, 0.2, 1];

/** NaN if there are no values. */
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

/** The geometric mean of ours[i] / theirs[i], and its standard error relative to that mean. */
export function meanRatio(
  ours: readonly number[],
  theirs: readonly number[],
): { ratio: number; error: number } {
  const logs = ours.map((value, round) => Math.log(value / (theirs[round] as number)));
  const mean = sum(logs) / logs.length;
  const variance = sum(logs.map((log) => (log - mean) ** 2)) / Math.max(1, logs.length - 1);
  return { ratio: Math.exp(mean), error: Math.sqrt(variance / logs.length) };
}

/** Groups the pairs by the steal time during both runs, lowest first. Omits empty groups. */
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
