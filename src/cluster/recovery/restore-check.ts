/**
 * The plan and the question of `holdfast disaster restore`, which replaces the data of a whole
 * cluster from one of its hosts. Pure.
 */
import { coverage, knowsPartOf, type Lineage, writesLost } from "#lineage";
import { quorumSize } from "#quorum";
import { CUT_LINK_WARNING, type DisasterCheck, uncomparedIn } from "./disaster-check.ts";
import {
  awaitedLines,
  type BackupSide,
  clustersOf,
  highestRevision,
  lossWords,
  silentLines,
  silentSuccessorLines,
} from "./disaster-sides.ts";
import type { HostFacts, Hosts } from "./facts.ts";
import { areInStep, areRivals, storedWritesIn } from "./forks.ts";
import { isSameCluster, isTakenForCopy, memberUrlsOf, namesOf, voterRows } from "./hosts.ts";

const MAJORITY_NOTE =
  "If they are serving when they reach this host, they go on, and the restored cluster refuses\n" +
  'clients until you choose a side with "holdfast disaster".';

/** The hosts that a restore on `self` replaces, including `self`. */
function replacedHosts([self, ...others]: Hosts): HostFacts[] {
  const isReplaced = (other: HostFacts): boolean =>
    !self.hasData || isSameCluster(other.cluster, self.cluster) || areRivals(self, other);
  return [self, ...others.filter(isReplaced)];
}

/** A host that follows the same leader as `self` may leave out its lineage, which is no newer. */
function writesOf(host: HostFacts, self: HostFacts): Lineage | undefined {
  return storedWritesIn(host.omitsLineage && areInStep(self, host) ? self : host).logged;
}

/** Whether a majority of the cluster of `self` may be running behind a partition. */
function isMajoritySilent(hosts: Hosts): boolean {
  const [{ cluster, member, stored }] = hosts;
  if (cluster === undefined || member?.leader !== undefined) return false;
  const urls = stored?.memberUrls ?? voterRows(member).flatMap((row) => row.peerUrls.slice(0, 1));
  return urls.length === 0 || silentLines(urls, hosts).length >= quorumSize(urls.length);
}

export function checkRestore(hosts: Hosts, backups: readonly BackupSide[]): DisasterCheck {
  const refusal = refusalOf(hosts);
  if (refusal !== undefined) return { text: "", refusal };
  const replaced = replacedHosts(hosts);
  const shown = [
    ...replaced.flatMap((host) => writesOf(host, hosts[0]) ?? []),
    ...backups.flatMap(({ lineage }) => lineage ?? []),
  ];
  // A majority that the operator was not shown may be serving. It is no choice against that one.
  const replaces = clustersOf(replaced).filter(
    (one) => !(isSameCluster(one, hosts[0].cluster) && isMajoritySilent(hosts)),
  );
  const revisionSeen = highestRevision(replaced, backups);
  const plan = { shown, replaces, revisionSeen, isCopy: false, isContested: true };
  return { text: "", plan: { kind: "restore", ...plan } };
}

function refusalOf(hosts: Hosts): string | undefined {
  const [self] = hosts;
  const holders = hosts.filter(({ hasData }) => hasData);
  if (!self.hasData && holders.length > 0)
    return `${self.name} has no data; run this command on one of ${namesOf(holders)}`;
  if (isTakenForCopy(self)) {
    return (
      `the data of ${self.name} comes from another address, so it may be a copy; run this ` +
      "command on a host of the original, or `holdfast disaster` to make the copy a cluster"
    );
  }
  const unknown = uncomparedIn(hosts);
  if (unknown.length === 0) return undefined;
  return (
    `a member that reports no facts, such as etcd, runs at ${unknown.toSorted().join(", ")}, and ` +
    "would keep serving the old data; stop it, and add it again after the restore"
  );
}

/** What is lost if the state `restored` replaces the data of `hosts`. */
export function restoreText(
  hosts: Hosts,
  backups: readonly BackupSide[],
  restored: Lineage | undefined,
): string {
  const [self] = hosts;
  const { lacked, backupLine } = lossWords(restored, "the restored state");
  const linesOf = (host: HostFacts): string[] => {
    const { name, hasData, orphanedWal } = host;
    const loss = lacked(writesOf(host, self));
    if (hasData) return [`  ${name} is at revision ${highestRevision([host], [])}, ${loss}.`];
    if (orphanedWal === undefined) return [];
    return [`  ${name} has a WAL in ${orphanedWal}, ${loss}. Is its data directory mounted?`];
  };
  const memberUrls = self.stored?.memberUrls ?? memberUrlsOf(self);
  const lines = [
    ...replacedHosts(hosts).flatMap(linesOf).sort(),
    ...silentLines([...memberUrls, ...(self.waitsFor?.voterUrls ?? [])], hosts),
    ...silentSuccessorLines(hosts),
    // A standby restores only if no host with data responds.
    ...(self.cluster === undefined || self.hasData
      ? []
      : [`  No member of cluster ${self.cluster.id} responds, so their writes are unknown.`]),
    ...backups
      // An earlier restore or choice may have discarded a backup's writes already.
      .filter(({ lineage }) => coverage(self.lineage, lineage) !== "discarded")
      .filter(({ lineage }) => writesLost(restored, lineage) !== 0)
      .map(backupLine),
  ];
  if (lines.length === 0) return "No host that responds has any data.\n";
  const isForeign = (self.lineage?.spans.length ?? 0) > 0 && !knowsPartOf(self.lineage, restored);
  return [
    ...(isForeign
      ? ["WARNING: it shares no known write with this cluster, and may be another's."]
      : []),
    ...awaitedLines(self),
    "The restore discards any writes that the restored state lacks, even those made meanwhile:",
    ...lines,
    "Each host that responds moves its data aside and joins the restored cluster. Restart the " +
      "clients then.",
    ...(isMajoritySilent(hosts) ? [CUT_LINK_WARNING, MAJORITY_NOTE] : []),
    "",
  ].join("\n");
}
