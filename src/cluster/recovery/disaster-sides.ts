/** What `holdfast disaster` gives up on other hosts and in backups, and how it says so. Pure. */
import { countLacking, coverage, isMissingWrites, knowsPartOf, type Lineage } from "#lineage";
import { writesText } from "#runbook";
import type { ClusterRef, HostFacts } from "./facts.ts";
import { holdingsIn } from "./forks.ts";
import { isLeader, isSameCluster } from "./hosts.ts";

/** The newest state of one history in the host's backup location. */
export interface BackupSide {
  readonly name: string;
  readonly incarnation: string;
  readonly lineage: Lineage | undefined;
  readonly revision: number;
}

export interface OtherSides {
  /** A line for each host and backup with writes that this host lacks. */
  readonly lines: readonly string[];
  /** The data that those lines describe. */
  readonly shown: readonly Lineage[];
  /** False if only backups differ. */
  readonly hasHosts: boolean;
  /** The other clusters among the hosts. Their hosts stop, and join this one. */
  readonly replaces: readonly ClusterRef[];
}

export function revisionOf(host: HostFacts): number {
  return host.member?.revision ?? holdingsIn(host).logged?.revision ?? 0;
}

/**
 * The backups of this host's cluster, from before or after a recovery, with writes that it lacks.
 */
export function newerBackups(self: HostFacts, backups: readonly BackupSide[]): BackupSide[] {
  const own = { lineage: holdingsIn(self).logged, revision: revisionOf(self) };
  return backups.filter((backup) =>
    backup.incarnation === self.cluster?.incarnation
      ? isMissingWrites(own, backup)
      : knowsPartOf(own.lineage, backup.lineage) &&
        coverage(own.lineage, backup.lineage) === "lacks",
  );
}

export function otherSides(
  self: HostFacts,
  hosts: readonly HostFacts[],
  backups: readonly BackupSide[],
): OtherSides {
  const own = holdingsIn(self).logged;
  const lacked = (theirs: Lineage | undefined): string =>
    own === undefined || theirs === undefined || coverage(own, theirs) === "unknown"
      ? `writes that ${self.name} may lack`
      : countLacking(own, theirs) === 0 && coverage(own, theirs) === "lacks"
        ? "a recovery or choice of its own, but no further write"
        : `${writesText(countLacking(own, theirs))} that ${self.name} lacks`;
  const foreign = hosts.filter((host) => isUnreplaced(host, self));
  const losers = hosts.filter(
    (host) => foreign.includes(host) || coverage(own, holdingsIn(host).logged) === "lacks",
  );
  const hostLine = (host: HostFacts): string =>
    `  ${host.name}${isServingLeader(host) ? ", a leader that serves clients," : ""} is at revision ` +
    `${revisionOf(host)}, with ${lacked(holdingsIn(host).logged)}.`;
  const backupLine = ({ name, revision, lineage }: BackupSide): string =>
    `  The backups in ${name} reach revision ${revision}, with ${lacked(lineage)}.`;
  const clusters = foreign.flatMap(({ cluster }) => cluster ?? []);
  return {
    lines: [...losers.map(hostLine).sort(), ...backups.map(backupLine)],
    hasHosts: losers.length > 0,
    shown: [
      ...losers.flatMap((host) => holdingsIn(host).logged ?? []),
      ...backups.flatMap(({ lineage }) => lineage ?? []),
    ],
    replaces: clusters.filter(
      (one, at) => clusters.findIndex((other) => isSameCluster(one, other)) === at,
    ),
  };
}

function isServingLeader(host: HostFacts): boolean {
  return isLeader(host) && host.member?.isFenced !== true;
}

/** Whether `host` is of another cluster, and would not join that of `self` by itself. */
export function isUnreplaced({ cluster }: HostFacts, self: HostFacts): boolean {
  const { predecessors = [], copiedFrom } = self.member?.record ?? {};
  return ![self.cluster, copiedFrom, ...predecessors].some((one) => isSameCluster(one, cluster));
}
