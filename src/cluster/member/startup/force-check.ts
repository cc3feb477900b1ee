/**
 * Refuses `--force-new-cluster` while the old cluster has a leader, or a running member that is
 * certainly ahead. Peers that do not respond may only be unreachable, so a warning names them.
 */
import { quorumSize } from "#base";
import { DataDirectoryError, formatId } from "#datadir";
import { type Clock, type Logger, type PeerMember, type PeerReport, sleep, type Timers } from "#io";
import { bestReport, discover, type Discovery, peerUrlsOf } from "../core/cluster/discovery.ts";

/** Peers that could elect a leader get this many election timeouts to do so. */
const ELECTION_TIMEOUTS = 3;
const POLL_MS = 200;

export interface ForceCheckOptions {
  /** Undefined if the data directory does not record the cluster ID. */
  readonly clusterId: bigint | undefined;
  readonly incarnation: string | undefined;
  /** The highest revision that this member's store and WAL can reach together. */
  readonly revisionMax: () => Promise<number>;
  readonly knownMembers: readonly PeerMember[];
  readonly discovery: Discovery;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Throws DataDirectoryError. */
export async function checkForce(options: ForceCheckOptions): Promise<void> {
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
      await refuseIfBehind(options, reports);
      return warnOfSilentPeers(options, all);
    }
    await sleep(timers, POLL_MS);
  }
}

async function refuseIfBehind(
  { incarnation, revisionMax }: ForceCheckOptions,
  reports: readonly PeerReport[],
): Promise<void> {
  const best = bestReport(reports.filter((report) => report.incarnation === incarnation));
  if (best?.data === undefined) return;
  const own = await revisionMax();
  if (best.data.revision <= own) return;
  const name = best.members.find(({ id }) => id === best.id)?.name || formatId(best.id);
  throw new DataDirectoryError(
    `--force-new-cluster is refused: ${name} is running and holds revision ${best.data.revision}, ` +
      `but this member has at most ${own}; use the flag on ${name} instead, or stop it first if ` +
      "its newer writes are to be given up",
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
