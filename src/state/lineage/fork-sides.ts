/** Describes a fork for operators: what each side holds that the other lacks. Pure. */
import type { ForkSide } from "#runbook";
import { writesLost } from "./compare.ts";
import type { Lineage } from "./lineage.ts";

interface Holder {
  readonly name: string;
  readonly lineage: Lineage;
}

/**
 * Summarizes the two sides of a fork: `own` and `others`, which must not be empty. For `others`, it
 * reports the highest revision and write count among them.
 */
export function forkSides(
  own: Holder,
  others: readonly Holder[],
): { ours: ForkSide; theirs: ForkSide } {
  const lineages = others.map(({ lineage }) => lineage);
  return {
    ours: {
      hosts: [own.name],
      revision: own.lineage.revision,
      writes: pick(
        Math.min,
        lineages.map((other) => writesLost(other, own.lineage)),
      ),
    },
    theirs: {
      hosts: others.map(({ name }) => name),
      revision: Math.max(...lineages.map(({ revision }) => revision)),
      writes: pick(
        Math.max,
        lineages.map((other) => writesLost(own.lineage, other)),
      ),
    },
  };
}

function pick(of: typeof Math.max, counts: readonly (number | undefined)[]): number | undefined {
  return counts.every((count) => count !== undefined) ? of(...counts) : undefined;
}
