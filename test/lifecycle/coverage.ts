/** Which features have run together, and which have met which step. */
import { Prng } from "#base";
import { active, randomSetup, type Setup } from "./features.ts";
import { possibleSteps } from "./steps.ts";

export function featurePairs(setup: Setup): string[] {
  const names = active(setup).sort();
  return names.flatMap((a, at) => names.slice(at + 1).map((b) => `${a} + ${b}`));
}

export function stepPairs(setup: Setup, step: string): string[] {
  return active(setup).map((name) => `${step.split("=")[0]} with ${name}`);
}

/** The first of the candidates with the largest share of pairs that are not covered yet. */
export function mostNovel<T>(
  candidates: readonly T[],
  pairsOf: (candidate: T) => string[],
  covered: ReadonlySet<string>,
): T {
  const gains = candidates.map(pairsOf).map((pairs) => {
    return pairs.filter((pair) => !covered.has(pair)).length / Math.max(1, pairs.length);
  });
  return candidates[gains.indexOf(Math.max(...gains))]!;
}

/** Lists the pairs that are possible and not covered. The possible ones are found by sampling. */
export function coverageReport(covered: ReadonlySet<string>): string {
  const random = new Prng(1);
  const setups = Array.from({ length: 1_000 }, () => randomSetup(random));
  const withSteps = (setup: Setup) =>
    possibleSteps(setup).flatMap((step) => stepPairs(setup, step));
  const section = (title: string, pairs: string[], separator: string): string[] => {
    const possible = [...new Set(pairs)].sort();
    const missing = possible.filter((pair) => !covered.has(pair));
    const groups = Map.groupBy(missing, (pair) => pair.split(separator)[0]);
    return [
      `${title}: ${possible.length - missing.length} of ${possible.length} covered`,
      ...Array.from(groups, ([first, rest]) => {
        const seconds = rest.map((pair) => pair.split(separator)[1]);
        return `  not covered: ${first}${separator}${seconds.join(", ")}`;
      }),
    ];
  };
  return [
    ...section("Pairs of features", setups.flatMap(featurePairs), " + "),
    ...section("Steps with features", setups.flatMap(withSteps), " with "),
  ].join("\n");
}
