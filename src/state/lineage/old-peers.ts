/**
 * Fallback checks for whether a member has writes that another lacks, for use when their lineages
 * cannot be compared. That is the case for etcd, and for a member that has applied no write since
 * it opened data without a lineage. The checks rely on revisions and on the number of voters.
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
 * Whether a clone of a member may have committed writes of its own that the lineages cannot reveal.
 * That requires lineages that cannot be compared, and a cluster with one voter, in which the clone
 * needs no peer to commit.
 */
export function mayHaveWrittenAlone(
  original: Lineage | undefined,
  copy: Lineage | undefined,
  voters: number,
): boolean {
  return coverage(original, copy) === "unknown" && voters < 2;
}
