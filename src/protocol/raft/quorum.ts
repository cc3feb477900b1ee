/**
 * Quorum calculations. In a joint configuration, a quorum needs a majority of the old voters and a
 * majority of the new voters (thesis 4.3).
 */
import { quorumSize } from "#quorum";

/**
 * Provides the value that each voter has acknowledged, for computing what a quorum has reached.
 * `Tracker` provides log indexes, and `ReadOnly` provides the sequence numbers of read requests.
 */
export interface Acknowledged {
  /** The highest index that the voter has acknowledged; undefined if nothing is known. */
  acknowledged(id: bigint): number | undefined;
}

export type VoteResult = "pending" | "lost" | "won";

/**
 * The new and old voters of a joint configuration. `outgoing` is empty unless a change is under
 * way.
 */
export interface JointVoters {
  readonly incoming: ReadonlySet<bigint>;
  readonly outgoing: ReadonlySet<bigint>;
}

/** A sort buffer, reused because `majorityCommitted` runs for every acknowledgement. */
const scratch: number[] = [];

/** The highest index that a majority has acknowledged; Infinity when there are no voters. */
export function majorityCommitted(voters: ReadonlySet<bigint>, by: Acknowledged): number {
  const count = voters.size;
  if (count === 0) return Number.POSITIVE_INFINITY;
  let filled = 0;
  for (const id of voters) {
    const index = by.acknowledged(id) ?? 0;
    let at = filled;
    while (at > 0 && (scratch[at - 1] as number) > index) {
      scratch[at] = scratch[at - 1] as number;
      at -= 1;
    }
    scratch[at] = index;
    filled += 1;
  }
  // The indexes are sorted in ascending order, so a majority has acknowledged at least this index.
  return scratch[count - quorumSize(count)] as number;
}

/** The highest index acknowledged by a majority of both the incoming and the outgoing voters. */
export function jointCommitted(voters: JointVoters, by: Acknowledged): number {
  const incoming = majorityCommitted(voters.incoming, by);
  return Math.min(incoming, majorityCommitted(voters.outgoing, by));
}

/**
 * Tallies the votes of one voter set. An empty set yields "won", so that the empty `outgoing` set
 * of a non-joint configuration never blocks an election.
 */
export function majorityVote(
  voters: ReadonlySet<bigint>,
  votes: ReadonlyMap<bigint, boolean>,
): VoteResult {
  if (voters.size === 0) return "won";
  const needed = quorumSize(voters.size);
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === undefined) missing += 1;
    else if (vote) granted += 1;
  }
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}

export function jointVote(voters: JointVoters, votes: ReadonlyMap<bigint, boolean>): VoteResult {
  const incoming = majorityVote(voters.incoming, votes);
  const outgoing = majorityVote(voters.outgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
}
