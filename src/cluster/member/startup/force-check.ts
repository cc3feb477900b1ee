/**
 * Refuses `--force-new-cluster` while the old cluster has a leader, or a running member with writes
 * that this one lacks. Peers that do not respond may only be unreachable, so a warning names them.
 */
import { assert } from "#base";
import { DataDirectoryError, formatId } from "#datadir";
import { type Clock, type Logger, sleep, type Timers } from "#io";
import { isMissingWrites, type Lineage, type Permit, permitToBegin } from "#lineage";
import type { PeerMember, PeerReport } from "#peer-api";
import { quorumSize } from "#quorum";
import {
  bestReport,
  discover,
  type Discovery,
  peerUrlsOf,
  progressOf,
} from "../core/cluster/discovery.ts";

/** Peers that could elect a leader get this many election timeouts to do so. */
const ELECTION_TIMEOUTS = 3;
const POLL_MS = 200;

export interface ForceCheckOptions {
  /** Undefined if the data directory does not record the cluster ID. */
  readonly clusterId: bigint | undefined;
  readonly incarnation: string | undefined;
  /** The writes of this member's store and WAL together. */
  readonly own: Lineage;
  readonly knownMembers: readonly PeerMember[];
  readonly discovery: Discovery;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Throws DataDirectoryError. */
export async function checkForce(options: ForceCheckOptions): Promise<Permit> {
  const { clusterId, knownMembers, discovery, electionTimeoutMs, clock, timers } = options;
  const deadlineMs = clock.monotonicMs() + ELECTION_TIMEOUTS * electionTimeoutMs;
  for (;;) {
    const all = await discover(discovery, peerUrlsOf(knownMembers));
    const reports = all.filter((report) => report.clusterId === (clusterId ?? report.clusterId));
    const isLate = clock.monotonicMs() >= deadlineMs;
    // A follower still reports its leader for a while after the leader has stopped.
    const led = reports.find(({ isLeader, leader }) => isLeader || (isLate && leader !== 0n));
    if (led !== undefined) throw refusal(led);
    if (isLate || !mayGetLeader(reports)) {
      const permit = permitToForce(options, reports);
      if (permit instanceof DataDirectoryError) throw permit;
      warnOfSilentPeers(options, all);
      return permit;
    }
    await sleep(timers, POLL_MS);
  }
}

/** `reports` are those of the cluster's running members, which have no leader. Pure. */
export function permitToForce(
  { incarnation, own }: Pick<ForceCheckOptions, "incarnation" | "own">,
  reports: readonly PeerReport[],
): Permit | DataDirectoryError {
  const peers = reports.filter((report) => report.incarnation === incarnation);
  const self = { lineage: own, revision: own.revision };
  const best = bestReport(peers.filter((report) => isMissingWrites(self, progressOf(report))));
  if (best === undefined) {
    const permit = permitToBegin(
      own,
      peers.map((report) => progressOf(report).lineage),
    );
    assert(permit !== undefined, "a member that misses no write may begin a history");
    return permit;
  }
  const name = best.members.find(({ id }) => id === best.id)?.name || formatId(best.id);
  return new DataDirectoryError(
    `--force-new-cluster is refused: ${name} is running and holds revision ${best.data?.revision}, ` +
      `but this member has at most ${own.revision}, and lacks some of its writes; use the flag on ` +
      `${name} instead, or stop it first if those writes are to be given up`,
  );
}

function warnOfSilentPeers(
  { knownMembers, discovery, logger }: ForceCheckOptions,
  reports: readonly PeerReport[],
): void {
  const silent = knownMembers.filter(
    ({ id, peerUrls }) =>
      !peerUrls.some((url) => discovery.peerUrls.includes(url)) &&
      !reports.some((report) => report.id === id),
  );
  if (silent.length === 0) return;
  logger.warn(
    "--force-new-cluster: these members cannot be reached; if they are still running, stop them " +
      "now, or they go on as a second cluster",
    { "peer-urls": [...new Set(peerUrlsOf(silent))] },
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
      "first if its data is to replace theirs",
  );
}
