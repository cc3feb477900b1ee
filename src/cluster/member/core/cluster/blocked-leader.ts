/**
 * Transfers leadership away from a leader that no voter can dial, for example behind a firewall.
 * Raft still works over the connections that the leader dials, but HTTP requests to the leader
 * fail.
 */
import type { Logger } from "#io";
import type { PeerNetwork } from "#peer-api";

/**
 * The minimum number of election timeouts between leadership transfers. A pause is needed because
 * the next leader may be unreachable too.
 */
const PAUSE_ELECTION_TIMEOUTS = 10;

export interface BlockedLeaderOptions {
  readonly id: bigint;
  readonly raft: { readonly isLeader: boolean; readonly isCutOff: boolean };
  readonly network: Pick<PeerNetwork, "isDialledBy">;
  readonly cluster: { readonly voters: readonly bigint[]; tryTransferLeadership(): Promise<void> };
  readonly settings: { readonly electionTimeoutMs: number };
  readonly logger: Pick<Logger, "warn">;
}

export class BlockedLeader {
  readonly #options: BlockedLeaderOptions;
  #sinceMs: number | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: BlockedLeaderOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { cluster, settings, logger } = this.#options;
    this.#sinceMs = this.#isBlocked ? (this.#sinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#sinceMs ?? nowMs) < settings.electionTimeoutMs) return;
    if (nowMs < this.#pausedUntilMs) return;
    this.#pausedUntilMs = nowMs + PAUSE_ELECTION_TIMEOUTS * settings.electionTimeoutMs;
    logger.warn("no voter reaches this leader's peer port; transferring leadership");
    void cluster.tryTransferLeadership();
  }

  get #isBlocked(): boolean {
    const { id, raft, network, cluster } = this.#options;
    if (!raft.isLeader || raft.isCutOff || cluster.voters.length < 2) return false;
    return cluster.voters.every((voter) => voter === id || network.isDialledBy?.(voter) === false);
  }
}
