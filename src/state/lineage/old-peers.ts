/**
 * Comparisons without lineages, as releases up to 0.5.0 made them. They are still used where
 * `coverage` is "unknown": for etcd, for earlier releases, and for a member that has applied no
 * write since its upgrade.
 */
import { coverage } from "./compare.ts";
import type { Lineage } from "./lineage.ts";

export interface LineagePosition {
  readonly lineage: Lineage | undefined;
  readonly revision: number;
}

/** Whether `other` has a write that `holder` lacks. Both are members of one incarnation. */
export function isMissingWrites(holder: LineagePosition, other: LineagePosition): boolean {
  const found = coverage(holder.lineage, other.lineage);
  return found === "unknown" ? other.revision > holder.revision : found === "lacks";
}

/**
 * Whether a clone of a member may have committed writes without its peers. That is possible only in
 * a cluster with one voter.
 */
export function mayHaveWrittenAlone(
  original: Lineage | undefined,
  copy: Lineage | undefined,
  voters: number,
): boolean {
  return coverage(original, copy) === "unknown" && voters < 2;
}
