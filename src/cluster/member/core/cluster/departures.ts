/**
 * Lets a member finish its writes before its removal is proposed. It gets no entries after that
 * one, so it could not tell its clients whether a write that was still in flight has been applied.
 */
import { errorText } from "#base";
import { formatId } from "#datadir";
import { type Logger, sleep, type Timer, type Timers, waitAtMost } from "#io";
import type { PeerNetwork } from "#peer-api";
import type { Proposals } from "../replication/proposals.ts";
import type { Proposer } from "../replication/proposer.ts";

/** If the removal has not come after this many election timeouts, the held writes go ahead. */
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

  /** Resolves when the member is ready, or has had an election timeout for it. Never rejects. */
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
    // Otherwise the others would have no leader for an election timeout.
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
