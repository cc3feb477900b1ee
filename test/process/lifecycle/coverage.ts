/** Which features have run together, which have met which step, and which cells have run. */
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

/** A step's variant, and for a cell also its row: the resource with its fault, on any host. */
export function cellsOf(step: string): string[] {
  return [...new Set([step.split("/").slice(0, 2).join("/"), step])];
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
  const setups = Array.from({ length: 300 }, () => randomSetup(random));
  const steps = setups.map(possibleSteps);
  const withSteps = setups.flatMap((setup, at) =>
    [...new Set(steps[at]!.map((step) => step.split("=")[0]!))].flatMap((name) =>
      stepPairs(setup, name),
    ),
  );
  const variants = [...new Set(steps.flat())].filter((step) => step.includes("="));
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
    ...section("Steps with features", withSteps, " with "),
    ...section(
      "Rows of the tables",
      variants.map((step) => cellsOf(step)[0]!),
      "=",
    ),
    ...section("Cells of the tables", variants, "="),
  ].join("\n");
}
