/**
 * Which features have run together, which have met which step, and which cells have run.
 *
 * A row is a step with one of its variants, such as one flag that drifts. A cell also fixes the
 * host's role, and whether it is running or starting. The search goes through every row, but not
 * through every cell.
 */
import { Prng } from "#base";
import { active, type Program, randomSetup, type Setup } from "./features.ts";
import { formsOf, possibleSteps } from "./steps.ts";

export function featurePairs(setup: Setup): string[] {
  const names = active(setup).sort();
  return names.flatMap((a, at) => names.slice(at + 1).map((b) => `${a} + ${b}`));
}

export function stepPairs(setup: Setup, step: string): string[] {
  return active(setup).map((name) => `${step.split("=")[0]} with ${name}`);
}

/** A step with its variant. For a cell, that is the resource with its fault, on any host. */
export function rowOf(step: string): string {
  return step.split("/").slice(0, 2).join("/");
}

/** A step's row, and its cell if it has one. */
export function cellsOf(step: string): string[] {
  return [...new Set([rowOf(step), step])];
}

/**
 * Whether the step tests the current program. On etcd or an earlier release, only the steps that
 * begin there do, such as an upgrade.
 */
export function isOfCurrent(setup: Setup, step: string): boolean {
  if (setup.program === "current") return true;
  return !formsOf(step.split("=")[0]!, { ...setup, program: "current" }).includes(step);
}

/** Everything that a step covers when it is taken on this cluster. */
export function coveredBy(setup: Setup, step: string): string[] {
  if (!isOfCurrent(setup, step)) return [];
  return [...cellsOf(step), ...stepPairs(setup, step), ...featurePairs(setup)];
}

/** The line of a coverage file for a step that has passed all checks. */
export function lineOf(commit: string, setup: Setup, step: string): string {
  return `${step} ${commit} ${setup.program} ${setup.members} ${active(setup).join() || "-"}\n`;
}

export function parseCoverage(text: string): Set<string> {
  const covered = (text.match(/.+/g) ?? []).flatMap((line) => {
    const [step = "", , program, members, features] = line.split(" ");
    if (features === undefined) throw new Error(`the coverage file has a malformed line: ${line}`);
    const setup = {
      program: program as Program,
      members: Number(members),
      features: features === "-" ? [] : features.split(","),
    };
    return coveredBy(setup, step);
  });
  return new Set(covered);
}

/** What is possible is found by sampling, since a step's variants depend on the cluster. */
function sampledSetups(): Setup[] {
  const random = new Prng(1);
  return Array.from({ length: 1_000 }, () => randomSetup(random));
}

export function allRows(): string[] {
  return [...new Set(sampledSetups().flatMap(possibleSteps).map(rowOf))].sort();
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

/** Lists the pairs, rows and cells that are possible and not covered. */
export function coverageReport(covered: ReadonlySet<string>): string {
  const setups = sampledSetups();
  const steps = setups.map(possibleSteps);
  const withSteps = setups.flatMap((setup, at) =>
    [...new Set(steps[at]!.map((step) => step.split("=")[0]!))].flatMap((name) =>
      stepPairs(setup, name),
    ),
  );
  const cells = [...new Set(steps.flat())];
  const section = (title: string, pairs: string[], separator: string): string[] => {
    const possible = [...new Set(pairs)].sort();
    const missing = possible.filter((pair) => !covered.has(pair));
    const groups = Map.groupBy(missing, (pair) => pair.split(separator)[0]);
    return [
      `${title}: ${possible.length - missing.length} of ${possible.length} covered`,
      ...Array.from(groups, ([first, rest]) => {
        const seconds = rest.flatMap((pair) => pair.split(separator)[1] ?? []).join(", ");
        return `  not covered: ${first}${seconds && separator}${seconds}`;
      }),
    ];
  };
  return [
    ...section("Pairs of features", setups.flatMap(featurePairs), " + "),
    ...section("Steps with features", withSteps, " with "),
    ...section("Rows of the tables", cells.map(rowOf), "="),
    ...section("Cells of the tables", cells, "="),
  ].join("\n");
}
