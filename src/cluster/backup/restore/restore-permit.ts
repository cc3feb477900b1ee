/** Checks that a restore does not silently lose writes that other known backups contain. Pure. */
import {
  countLacking,
  coverageOfBackup,
  knowsPartOf,
  type Lineage,
  type Permit,
  permitToBegin,
} from "#lineage";
import { BackupRefused } from "../errors.ts";
import { type BackupTimeline, restorableOf } from "../timelines/succession.ts";

/** Backups with writes that a restored state lacks. */
export interface LeftOut {
  readonly name: string;
  readonly revision: number;
  readonly writes: number;
}

/**
 * Returns the permit to restore a state, and the backups with writes that the state lacks
 * (`leftOut`). If `isChosen`, an operator selected the state and so agreed to discard those writes;
 * the caller must show `leftOut`. Otherwise, throws BackupRefused if any restorable backup has such
 * writes.
 */
export function permitToRestore(
  restored: Lineage,
  inSight: readonly BackupTimeline[],
  isChosen: boolean,
): { permit: Permit; leftOut: LeftOut[] } {
  const lacked = (isChosen ? inSight : restorableOf(inSight)).flatMap(({ lineage, ...rest }) => {
    const found = coverageOfBackup(restored, lineage);
    const counts = found === "lacks" || (isChosen && found === "unknown");
    return lineage !== undefined && counts ? [{ ...rest, lineage }] : [];
  });
  const lineages = lacked.map(({ lineage }) => lineage);
  const leftOut = lacked
    .map(({ name, revision, lineage }) => ({
      name,
      revision,
      writes: countLacking(restored, lineage),
    }))
    .filter(({ writes }) => writes > 0);
  const permit = permitToBegin(restored, lineages, isChosen ? lineages : []);
  if (permit !== undefined) return { permit, leftOut };
  const named = lacked.map(({ name, revision }) => `${name}-* (up to revision ${revision})`);
  throw new BackupRefused(
    `the backups in ${named.join(", ")} hold writes that the state to restore lacks; restore ` +
      "those instead, or move them out of the backup location",
  );
}

/** The `timelines` that have a common past with `restored`. */
export function relatedTo(
  restored: Lineage,
  timelines: readonly BackupTimeline[],
): BackupTimeline[] {
  return timelines.filter(({ lineage }) => knowsPartOf(restored, lineage));
}
