/**
 * Waits until a quorum of the remaining voters has applied a removal.
 *
 * Removing one of four voters lowers the quorum from three to two, but only on members that know
 * that the removal is committed. If the leader is lost before the other voters know, they need the
 * removed member's vote. The removed member therefore keeps running during this wait, and the
 * operator is not yet told to stop it.
 */
import type { Clock, Timers } from "#io";
import type { PeerMember, PeerQuery } from "#peer-api";
import { quorumSize } from "#quorum";

/** How long to wait, in election timeouts: enough for the remaining voters to elect a leader. */
const WAIT_ELECTION_TIMEOUTS = 5;
const POLL_MS = 20;

export interface RemovalConfirmationOptions {
  readonly id: bigint;
  readonly queryPeers: PeerQuery;
  readonly electionTimeoutMs: number;
  readonly isStopped: () => boolean;
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * Whether a removal that leaves `remaining` voters must be confirmed. True if it lowers the quorum
 * size, and the remaining voters can survive a failure.
 */
export function needsConfirmation(remaining: number): boolean {
  return remaining > 1 && quorumSize(remaining) < quorumSize(remaining + 1);
}

/**
 * Resolves to true once a quorum has applied the removal, or to false on timeout. This member must
 * have applied the removal already.
 */
export function confirmRemoval(
  options: RemovalConfirmationOptions,
  removed: bigint,
  voters: readonly PeerMember[],
): Promise<boolean> {
  const { id: self, queryPeers, electionTimeoutMs, isStopped, clock, timers } = options;
  const endMs = clock.monotonicMs() + WAIT_ELECTION_TIMEOUTS * electionTimeoutMs;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let missing = quorumSize(voters.length);
  const poll = async (voter: PeerMember): Promise<void> => {
    const { id, peerUrls } = voter;
    const isApplied = ({ members }: { members: readonly PeerMember[] }): boolean =>
      members.some((row) => row.id === id) && !members.some((row) => row.id === removed);
    if (id === self || (await queryPeers(peerUrls)).some(isApplied)) missing -= 1;
    else if (isStopped() || clock.monotonicMs() >= endMs) return resolve(false);
    else if (missing > 0) timers.after(POLL_MS, () => void poll(voter));
    if (missing <= 0) resolve(true);
  };
  for (const voter of voters) void poll(voter);
  return promise;
}
