/** Refuses `--force-new-cluster` while the cluster that it would abandon has a leader. */
import { quorumSize } from "../../base/index.ts";
import { DataDirectoryError, formatId } from "../../datadir/index.ts";
import type { Clock, PeerMember, PeerReport, Timers } from "../../io/index.ts";
import { discover, type Discovery, peerUrlsOf } from "./discovery.ts";

/** Peers that could elect a leader get this many election timeouts to do so. */
const ELECTION_TIMEOUTS = 3;
const POLL_MS = 200;

export interface ForceCheckOptions {
  /** Undefined when the data directory does not say. */
  readonly clusterId: bigint | undefined;
  readonly knownMembers: readonly PeerMember[];
  readonly discovery: Discovery;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
}

/** Throws DataDirectoryError. */
export async function refuseForceBesideLeader(options: ForceCheckOptions): Promise<void> {
  const { clusterId, knownMembers, discovery, electionTimeoutMs, clock, timers } = options;
  const deadlineMs = clock.monotonicMs() + ELECTION_TIMEOUTS * electionTimeoutMs;
  for (;;) {
    const all = await discover(discovery, peerUrlsOf(knownMembers));
    const reports = all.filter((report) => report.clusterId === (clusterId ?? report.clusterId));
    const isLate = clock.monotonicMs() >= deadlineMs;
    // A follower names its leader for a while after that one has stopped.
    const led = reports.find(({ isLeader, leader }) => isLeader || (isLate && leader !== 0n));
    if (led !== undefined) throw refusal(led);
    if (isLate || !mayGetLeader(reports)) return;
    await new Promise<void>((resolve) => void timers.after(POLL_MS, resolve));
  }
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
