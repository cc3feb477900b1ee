/** Decides which host restores a lost cluster, given that hosts may see different backups. Pure. */
import { compareKeys } from "#base";
import { coverageOfBackup, knowsPartOf } from "#lineage";
import type { HostBackups, HostReport } from "../report.ts";

export type RestoreChoice = { readonly host: HostReport } | { readonly refusal: string };

type Holder = HostReport & { readonly newest: HostBackups };

function isHolder(host: HostReport): host is Holder {
  return host.newest !== undefined;
}

/**
 * Sorts backups by revision and then index, newest first. Used for backups whose lineages show the
 * same writes, and for backups that have no lineage to compare.
 */
function byState(a: HostBackups, b: HostBackups): number {
  return b.revision - a.revision || b.index - a.index;
}

function describe(holders: readonly Holder[]): string {
  return holders
    .toSorted((a, b) => compareKeys(a.name, b.name))
    .map(
      ({ name, newest }) =>
        `${name} has ` +
        `${newest.directory}${newest.revision > 0 ? ` up to revision ${newest.revision}` : ""}`,
    )
    .join(", ");
}

/** The hosts whose newest backup may be restored in place of every other host's newest backup. */
function ofLatestTimeline(sources: readonly Holder[]): Holder[] {
  return sources.filter(({ newest }) => {
    const earlier = sources.flatMap((one) =>
      one.newest.incarnation === newest.incarnation ? one.newest.earlier : [],
    );
    return sources.every((other) => succeeds({ ...newest, earlier }, other.newest));
  });
}

/**
 * Chooses the host that restores the cluster, or says why none may.
 *
 * `able` are the hosts that may create the cluster, in an order that all hosts agree on. The first
 * of them has backups to restore. `all` are the hosts that respond, and `silent` the --join hosts
 * that do not.
 */
export function chooseRestorer(
  able: readonly [HostReport, ...HostReport[]],
  all: readonly HostReport[],
  silent: readonly string[],
): RestoreChoice {
  const unsure = all.find(({ backupsError }) => backupsError !== undefined);
  if (unsure !== undefined)
    return { refusal: `${unsure.name} cannot tell which backups it has: ${unsure.backupsError}` };
  const holders = all.filter(isHolder);
  const sources = holders.filter(({ backups }) => backups === "restorable");
  const latest = ofLatestTimeline(sources);
  if (latest.length === 0) {
    return {
      refusal:
        "the hosts' backups are of different timelines or unrelated clusters: " +
        `${describe(sources)}; move aside the backups that you do not want to restore`,
    };
  }
  const [best] = able
    .filter((host): host is Holder => latest.some((one) => one === host))
    .sort(
      (a, b) =>
        byState(a.newest, b.newest) || Number(!!a.newest.refusal) - Number(!!b.newest.refusal),
    );
  const newer =
    best === undefined
      ? latest
      : holders.filter(
          ({ newest }) =>
            newest.directory !== best.newest.directory && hasLaterWrites(newest, best.newest),
        );
  if (best === undefined || newer.length > 0) {
    return {
      refusal:
        "the newest backups are on a host that may not restore them: " +
        `${describe(newer)}; copy them to a host with --initial-restore-from ` +
        "that may create the cluster, or move them aside",
    };
  }
  if (best.newest.refusal !== undefined) {
    const cause = best.newest.refusal;
    return {
      refusal: `${best.name} has the newest backups, but cannot restore them: ${cause}`,
    };
  }
  const directories = new Set(sources.map(({ newest }) => newest.directory));
  // If hosts report different backup directories for the same cluster, they do not share a backup
  // location, even if each host uses a bucket.
  const areApart =
    directories.size > 1 ||
    holders.some(
      ({ newest }) =>
        newest.incarnation === best.newest.incarnation && !directories.has(newest.directory),
    );
  const isShared = !areApart && (best.newest.isShared || sources.length > 1);
  if (isShared || silent.length === 0) return { host: best };
  return {
    refusal:
      `hosts of --join that do not respond may have newer backups (${silent.join(", ")}); ` +
      "start them, or take them out of --join",
  };
}

/** Whether the backup `successor` may be restored in place of the backup `other`. */
function succeeds(successor: HostBackups, other: HostBackups): boolean {
  const isSame = successor.incarnation === other.incarnation;
  // Both hosts see the same backup directory. Their reports can differ only because they listed it
  // at different times.
  if (isSame && successor.directory === other.directory) return true;
  const found = coverageOfBackup(successor.lineage, other.lineage);
  if (found === "lacks" || found === "discarded") return found === "discarded";
  if (isSame) return found === "holds" || byState(successor, other) <= 0;
  // To replace a non-empty backup of another incarnation, `successor` must list that incarnation in
  // `earlier`. Having the same writes is not enough: a copied cluster has the original's writes,
  // but does not replace the original.
  const isEmpty = found === "holds" && other.lineage?.spans.length === 0;
  return isEmpty || successor.earlier.includes(other.incarnation);
}

/**
 * Whether the backup `one` has writes that the backup `than` lacks. False if they come from
 * unrelated clusters.
 */
export function hasLaterWrites(one: HostBackups, than: HostBackups): boolean {
  const isSame = one.incarnation === than.incarnation;
  const isLater = one.earlier.includes(than.incarnation);
  const found = coverageOfBackup(than.lineage, one.lineage);
  if (found === "unknown") return isSame ? !succeeds(than, one) : isLater;
  return found === "lacks" && (isSame || isLater || knowsPartOf(than.lineage, one.lineage));
}
