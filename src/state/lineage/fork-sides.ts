/** Describes a fork for operators: what each side holds that the other lacks. Pure. */
import type { ForkSide } from "#runbook";
import { countLacking } from "./compare.ts";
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
  // Writes that an operator has agreed to discard count too, as long as their side still runs.
  const lacking = (holder: Lineage, other: Lineage): number =>
    countLacking({ ...holder, waived: [] }, other);
  const lineages = others.map(({ lineage }) => lineage);
  return {
    ours: {
      hosts: [own.name],
      revision: own.lineage.revision,
      writes: Math.min(...lineages.map((other) => lacking(other, own.lineage))),
    },
    theirs: {
      hosts: others.map(({ name }) => name),
      revision: Math.max(...lineages.map(({ revision }) => revision)),
      writes: Math.max(...lineages.map((other) => lacking(own.lineage, other))),
    },
  };
}
