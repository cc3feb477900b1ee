/** The writes in sight that a recovery from one survivor gives up. No I/O. */
import { formatId } from "#datadir";
import { countLacking, coverage, coverageOfBackup, knowsPartOf, type Lineage } from "#lineage";
import type { SeenBackups } from "./read-backups.ts";
import type { Survivor } from "./survivor.ts";

/** `writes` is undefined where only revisions can be compared. */
interface Lacked {
  readonly lineage: Lineage | undefined;
  readonly writes: number | undefined;
}

export interface LeftOut {
  readonly survivors: readonly (Survivor & Lacked)[];
  readonly backups: readonly (SeenBackups["histories"][number] & Lacked)[];
  /** The highest revision in sight. */
  readonly revisionSeen: number;
}

function revisionOf({ holdings, store }: Survivor): number {
  return Math.max(holdings.logged?.revision ?? 0, store?.revision ?? 0);
}

export function leftOutBy(
  chosen: Survivor,
  all: readonly Survivor[],
  { histories }: SeenBackups,
): LeftOut {
  const own = chosen.holdings.logged;
  const lacked = (lineage: Lineage | undefined): Lacked => ({
    lineage,
    writes: own && lineage && countLacking(own, lineage),
  });
  const survivors = all
    .filter(({ holdings }) => coverage(own, holdings.committed) === "lacks")
    .map((one) => ({ ...one, ...lacked(one.holdings.committed) }));
  const incarnation = chosen.store?.incarnation ?? formatId(chosen.log?.clusterId ?? 0n);
  const backups = histories.flatMap((one) => {
    const origins = [one.incarnation, ...(one.files?.ancestors ?? [])];
    if (!origins.includes(incarnation) && !knowsPartOf(own, one.lineage)) return [];
    const found = coverageOfBackup(own, one.lineage);
    if (found === "lacks") return [{ ...one, ...lacked(one.lineage) }];
    const isNewer = found === "unknown" && one.revision > revisionOf(chosen);
    return isNewer ? [{ ...one, writes: undefined }] : [];
  });
  const revisions = [...all.map(revisionOf), ...histories.map(({ revision }) => revision)];
  return { survivors, backups, revisionSeen: Math.max(...revisions) };
}
