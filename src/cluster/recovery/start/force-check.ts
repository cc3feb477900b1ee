/**
 * Refuses `--force-new-cluster` while the old cluster has a leader, or a running member with writes
 * that this one lacks. Pure.
 */
import { assert } from "#base";
import { DataDirectoryError, formatId } from "#datadir";
import { isMissingWrites, type Lineage, type Permit, permitToBegin } from "#lineage";
import type { PeerReport } from "#peer-api";
import { quorumSize } from "#quorum";
import { bestReport, progressOf } from "./reports.ts";

/** Whether the peers either have a leader or are too few to elect one. */
export function isElectionSettled(all: readonly PeerReport[], id: bigint | undefined): boolean {
  const reports = ofCluster(all, id);
  // Require a report from the leader itself: followers still report a leader for a while after it
  // has stopped.
  return reports.some(({ isLeader }) => isLeader) || !mayGetLeader(reports);
}

function ofCluster(reports: readonly PeerReport[], id: bigint | undefined): PeerReport[] {
  return reports.filter(({ clusterId }) => clusterId === (id ?? clusterId));
}

/**
 * Returns a permit for --force-new-cluster, or the reason to refuse it. `own` is the lineage of the
 * writes in the member's store and WAL.
 */
export function permitToForce(
  { clusterId, incarnation }: { clusterId: bigint | undefined; incarnation: string | undefined },
  own: Lineage,
  all: readonly PeerReport[],
): Permit | DataDirectoryError {
  const reports = ofCluster(all, clusterId);
  const led = bestReport(reports.filter(({ isLeader, leader }) => isLeader || leader !== 0n));
  if (led !== undefined) return refusal(led);
  const peers = reports.filter((report) => report.incarnation === incarnation);
  const self = { lineage: own, revision: own.revision };
  const best = bestReport(peers.filter((report) => isMissingWrites(self, progressOf(report))));
  if (best === undefined) {
    const permit = permitToBegin(
      own,
      peers.map((report) => progressOf(report).lineage),
    );
    assert(permit !== undefined, "a member that misses no write may begin a timeline");
    return permit;
  }
  const name = best.members.find(({ id }) => id === best.id)?.name || formatId(best.id);
  return new DataDirectoryError(
    `--force-new-cluster is refused: ${name} is running and holds revision ` +
      `${best.data?.revision}, but this member has at most ${own.revision}, and ` +
      `lacks some of its writes; use the flag on ${name} instead, or stop it ` +
      "first if you want to discard those writes",
  );
}

function mayGetLeader(reports: readonly PeerReport[]): boolean {
  return reports.some(({ leader, members }) => {
    const voters = members.filter(({ isLearner }) => !isLearner);
    return leader !== 0n || reports.length >= quorumSize(voters.length);
  });
}

function refusal({ leader, members, data }: PeerReport): DataDirectoryError {
  const name = members.find(({ id }) => id === leader)?.name || formatId(leader);
  const holding = data === undefined ? "" : `, ${data.keys} keys at revision ${data.revision}`;
  return new DataDirectoryError(
    `--force-new-cluster is refused: the other members have a leader (${name}${holding}), and ` +
      "their writes would be lost; start this member without the flag, or stop all other members " +
      "first if its data is to replace theirs; to make a separate cluster from a copy of the " +
      'data, run "holdfast disaster recover DIR"',
  );
}
