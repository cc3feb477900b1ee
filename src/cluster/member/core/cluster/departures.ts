/**
 * Lets a member finish its writes before its removal is proposed. A member receives no entries
 * after its removal, so it could not tell its clients whether their pending writes were applied.
 */
import { errorText } from "#base";
import { formatId } from "#datadir";
import { type Logger, sleep, type Timer, type Timers, waitAtMost } from "#io";
import type { PeerNetwork } from "#peer-api";
import type { Proposals } from "../replication/proposals.ts";
import type { Proposer } from "../replication/proposer.ts";

/** Election timeouts after which paused writes resume if the member has not been removed. */
const PAUSE_TIMEOUTS = 2;
const POLL_MS = 5;

export interface DeparturesOptions {
  readonly id: bigint;
  readonly network: Pick<PeerNetwork, "connectedSinceMs" | "prepareRemoval">;
  readonly driver: { readonly proposals: Pick<Proposals, "isDrained"> };
  readonly proposer: Pick<Proposer, "setPaused">;
  readonly tryTransferLeadership: () => Promise<void>;
  readonly settings: { readonly electionTimeoutMs: number };
  readonly timers: Timers;
  readonly logger: Pick<Logger, "warn">;
}

export class Departures {
  readonly #options: DeparturesOptions;
  #pause: Timer | undefined;

  constructor(options: DeparturesOptions) {
    this.#options = options;
  }

  /** Resolves when member `id` has finished its writes, or the wait times out. Never rejects. */
  async prepare(id: bigint): Promise<void> {
    const { id: self, network, settings, timers, logger } = this.#options;
    if (id === self) return this.#prepareSelf();
    if (network.connectedSinceMs(id) === undefined) return;
    try {
      await waitAtMost(timers, settings.electionTimeoutMs, network.prepareRemoval(id));
    } catch (error) {
      logger.warn("cannot tell a member of its removal; its writes in flight may fail", {
        "member-id": formatId(id),
        error: errorText(error),
      });
    }
  }

  async #prepareSelf(): Promise<void> {
    const { driver, proposer, settings, timers, tryTransferLeadership } = this.#options;
    const { electionTimeoutMs } = settings;
    // Removing the current leader would leave the cluster leaderless for an election timeout.
    await tryTransferLeadership();
    proposer.setPaused(true);
    this.#pause?.cancel();
    this.#pause = timers.after(PAUSE_TIMEOUTS * electionTimeoutMs, () => proposer.setPaused(false));
    for (let ms = 0; ms < electionTimeoutMs && !driver.proposals.isDrained; ms += POLL_MS) {
      await sleep(timers, POLL_MS);
    }
  }

  stop(): void {
    this.#pause?.cancel();
  }
}
