/** Finds and describes the writes on other hosts and in backups that a recovery discards. Pure. */
import {
  coverage,
  coverageOfBackup,
  isMissingWrites,
  knowsPartOf,
  type Lineage,
  type LineagePosition,
  writesLost,
} from "#lineage";
import { writesText } from "#runbook";
import type { ClusterRef, HostFacts, Hosts } from "./facts.ts";
import { areInStep, storedWritesIn } from "./forks.ts";
import { isAt, isChosen, isLeader, isSameCluster, isServingLeader, succeeds } from "./hosts.ts";
import { hasLeader } from "./sides.ts";

/** The newest backed-up state of one timeline (one side of a fork) in the backup location. */
export interface BackupSide {
  readonly name: string;
  readonly incarnation: string;
  readonly lineage: Lineage | undefined;
  readonly revision: number;
  readonly files?: { readonly ancestors: readonly string[] | undefined };
}

export interface OtherSides {
  /** A line for each host and backup with writes that this host lacks. */
  readonly lines: readonly string[];
  /** The lineages of the hosts and backups in `lines`. */
  readonly shown: readonly Lineage[];
  /** The names of the hosts in `lines`. Empty if only backups differ. */
  readonly names: readonly string[];
  /** The clusters of those hosts. */
  readonly replaces: readonly ClusterRef[];
  /**
   * The names of the backups in `lines` that a restore is advised for: they may have writes that
   * this host lacks, and do not belong to a side that is being discarded.
   */
  readonly restorable: readonly string[];
}

export function revisionOf(host: HostFacts): number {
  return host.member?.revision ?? storedWritesIn(host).logged?.revision ?? 0;
}

/**
 * Returns the backups of this host's cluster that contain writes which the host lacks. Backups from
 * before or after a recovery are included.
 */
export function newerBackups<Side extends BackupSide>(
  self: HostFacts,
  backups: readonly Side[],
): Side[] {
  const own = logOf(self);
  const incarnation = incarnationOf(self.cluster);
  return backups.filter((backup) => {
    if (backup.incarnation === incarnation) return isMissingWrites(own, backup);
    const isDescendant = backup.files?.ancestors?.includes(incarnation) === true;
    if (!isDescendant && !knowsPartOf(own.lineage, backup.lineage)) return false;
    const found = coverageOfBackup(own.lineage, backup.lineage);
    return found === "unknown" ? backup.revision > own.revision : found === "lacks";
  });
}

export function logOf(host: HostFacts): LineagePosition {
  return { lineage: storedWritesIn(host).logged, revision: revisionOf(host) };
}

export function highestRevision(
  hosts: readonly HostFacts[],
  backups: readonly BackupSide[],
): number {
  return Math.max(0, ...hosts.map(revisionOf), ...backups.map(({ revision }) => revision));
}

/** Words what a host or a backup loses if `kept`, which is called `keptName`, replaces it. */
export function lossWords(kept: Lineage | undefined, keptName: string) {
  const lacked = (theirs: Lineage | undefined): string =>
    `with ${writesText(writesLost(kept, theirs))} that ${keptName} lacks`;
  const backupLine = ({ name, revision, lineage }: BackupSide): string =>
    `  The backups in ${name} reach revision ${revision}, ${lacked(lineage)}.`;
  return { lacked, backupLine };
}

export function otherSides(
  self: HostFacts,
  hosts: readonly HostFacts[],
  backups: readonly BackupSide[],
  responding = hosts,
): OtherSides {
  const own = storedWritesIn(self).logged;
  const { lacked, backupLine } = lossWords(own, self.name);
  const losers = hosts.filter(
    (host) =>
      isUnreplaced(host, self) ||
      coverage(own, storedWritesIn(host).logged) === "lacks" ||
      (isLeader(host) && !areInStep(self, host)),
  );
  const hostLine = (host: HostFacts): string =>
    `  ${host.name}${isServingLeader(host) ? ", a leader that serves clients," : ""} is at ` +
    `revision ${revisionOf(host)}, ${lacked(storedWritesIn(host).logged)}.`;
  const replaces = clustersOf(losers);
  const isOfOtherSide = ({ incarnation, lineage }: BackupSide): boolean => {
    if (losers.some((host) => writesLost(storedWritesIn(host).logged, lineage) === 0)) return true;
    if (incarnation === incarnationOf(self.cluster)) return false;
    // Beside a cluster with a leader, another incarnation is a side even if its hosts are silent.
    return hasLeader(self) || replaces.some((one) => incarnationOf(one) === incarnation);
  };
  return {
    lines: [
      ...losers.map(hostLine).sort(),
      ...silentLines(self.waitsFor?.voterUrls ?? [], [self, ...responding]),
      ...silentSuccessorLines([self, ...responding]),
      ...backups.map(backupLine),
    ],
    names: losers.map(({ name }) => name),
    shown: [
      ...losers.flatMap((host) => storedWritesIn(host).logged ?? []),
      ...backups.flatMap(({ lineage }) => lineage ?? []),
    ],
    replaces,
    restorable: backups
      .filter((backup) => writesLost(own, backup.lineage) !== 0 && !isOfOtherSide(backup))
      .map(({ name }) => name),
  };
}

/**
 * The sides because of which the host refuses clients. It does so until it is chosen over them,
 * even if they are silent or empty.
 */
export function awaitedBy({ waitsFor, replacedBy }: HostFacts): ClusterRef[] {
  return [waitsFor?.cluster, replacedBy].filter((cluster) => cluster !== undefined);
}

/** Tells the operator of the sides in `awaitedBy`. */
export function awaitedLines({ name, waitsFor, replacedBy }: HostFacts): string[] {
  return [
    waitsFor && `${name} waits for the side of ${waitsFor.names}, which served the clients.`,
    replacedBy &&
      `An earlier "holdfast disaster" replaced the side of ${name} with cluster ` +
        `${replacedBy.id},\nwhich may have served the clients since.`,
  ].filter((line) => line !== undefined);
}

/** A line if no host of the side that replaced that of `self` responds. */
export function silentSuccessorLines([self, ...others]: Hosts): string[] {
  const { cluster, replacedBy } = self;
  const isFork = isSameCluster(cluster, replacedBy);
  const isOfSuccessor = (host: HostFacts): boolean =>
    host.hasData && isSameCluster(host.cluster, replacedBy) && (!isFork || isChosen(host, self));
  if (replacedBy === undefined || others.some(isOfSuccessor)) return [];
  const side = isFork ? "the chosen side" : `cluster ${replacedBy.id}`;
  return [`  No host of ${side} responds, so its writes are unknown.`];
}

/** The incarnation under which the backups of `cluster` are stored. */
function incarnationOf(cluster: ClusterRef | undefined): string {
  return cluster?.incarnation ?? cluster?.id ?? "";
}

/** A line for each of `urls` at which none of `hosts` responds. */
export function silentLines(urls: readonly string[], hosts: readonly HostFacts[]): string[] {
  return [...new Set(urls)]
    .filter((url) => !hosts.some((host) => isAt(host, [url])))
    .sort()
    .map((url) => `  The host at ${url} does not respond, so its writes are unknown.`);
}

export function clustersOf(sides: readonly Pick<HostFacts, "cluster">[]): ClusterRef[] {
  const all = sides.flatMap(({ cluster }) => cluster ?? []);
  return all.filter((one, at) => all.findIndex((other) => isSameCluster(one, other)) === at);
}

/**
 * Whether `other` is in another cluster, which only an operator's choice can make join that of
 * `self`. A predecessor needs none, unless it has a leader or was itself chosen.
 */
export function isUnreplaced(other: HostFacts, self: HostFacts): boolean {
  const own = [self.cluster, self.member?.record?.copiedFrom];
  if (own.some((one) => isSameCluster(one, other.cluster))) return false;
  if (!succeeds(self, other.cluster)) return true;
  return !isChosen(self, other) && (hasLeader(other) || succeeds(other, self.cluster));
}
