/**
 * Tracks the current leader, and chooses the error for a request that timed out (FR-08): leader
 * failure, lost connection, or a plain timeout.
 */
import { type EtcdError, errors } from "#errors";
import { quorumSize } from "#quorum";
import { NONE } from "#raft";

export interface LeadershipOptions {
  readonly id: bigint;
  readonly electionTimeoutMs: number;
  /** See `PeerNetwork.connectedSinceMs`. */
  readonly connectedSinceMs: (id: bigint) => number | undefined;
  readonly voters: () => readonly bigint[];
}

export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #listeners = new Set<(leader: bigint) => void>();
  #leader = NONE;
  /** The last known leader, kept while there is none. */
  #lastLeader = NONE;
  #electedAtMs = Number.NEGATIVE_INFINITY;
  /** The number of leader changes, exported as etcd_server_leader_changes_seen_total. */
  changes = 0;
  /**
   * Whether the previous leader was still connected when leadership changed. If so, it can forward
   * proposals that reach it late to the new leader.
   */
  isHandedOver = false;

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  get leader(): bigint {
    return this.#leader;
  }

  onChange(run: (leader: bigint) => void): () => void {
    this.#listeners.add(run);
    return () => void this.#listeners.delete(run);
  }

  update(leader: bigint, nowMs: number): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader !== NONE) {
      this.isHandedOver = this.#options.connectedSinceMs(this.#lastLeader) !== undefined;
      this.#lastLeader = leader;
      this.changes += 1;
      this.#electedAtMs = nowMs;
    }
    for (const run of this.#listeners) run(leader);
  }

  /** The error for a request that was made at `atMs` and has timed out. */
  timeoutError(atMs: number): EtcdError {
    const { id, electionTimeoutMs, connectedSinceMs } = this.#options;
    const leaderLostMs = this.#electedAtMs - 2 * electionTimeoutMs;
    if (atMs > leaderLostMs && atMs < this.#electedAtMs) return errors.TimeoutDueToLeaderFail;
    if (this.#leader === NONE) return errors.Timeout;
    const isConnected =
      this.#leader === id
        ? this.#hasQuorumSince(atMs)
        : (connectedSinceMs(this.#leader) ?? Number.POSITIVE_INFINITY) <= atMs;
    return isConnected ? errors.Timeout : errors.TimeoutDueToConnectionLost;
  }

  #hasQuorumSince(atMs: number): boolean {
    const { id, connectedSinceMs, voters } = this.#options;
    const all = voters();
    const connected = all.filter(
      (voter) => voter === id || (connectedSinceMs(voter) ?? Number.POSITIVE_INFINITY) <= atMs,
    );
    return connected.length >= quorumSize(all.length);
  }
}
