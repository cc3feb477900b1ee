/** Connections over which members serve each other's clients (docs/internals/replication.md). */
import type { Connection } from "#io";
import { isWithout, parseLineage } from "#lineage";
import type { PeerCaller, PeerNetwork } from "#peer-api";
import type { OwnWrites } from "../log/own-writes.ts";

export interface PeerCallsOptions {
  readonly network: Pick<PeerNetwork, "connectForCalls" | "isLossy">;
  readonly cluster: { readonly voters: readonly bigint[] };
  readonly writes: Pick<OwnWrites, "applied">;
}

/** The peer that opened a connection to forward its clients' calls. */
export interface CallingPeer {
  readonly id: bigint;
  /** Whether the peer has writes that this member lacks. Valid only after a linearizable read. */
  isForked(): boolean;
}

type Acceptor = (connection: Connection, peer: CallingPeer) => void;

export class PeerCalls {
  /** Accepts a peer's connection. Until the API layer sets it, incoming connections are closed. */
  onConnection: Acceptor | undefined;
  /** The member to which client calls are currently forwarded. Set by the API layer. */
  forwardsTo: bigint | undefined;
  readonly #options: PeerCallsOptions;

  constructor(options: PeerCallsOptions) {
    this.#options = options;
  }

  /** The voters, which may include this member. */
  get voters(): readonly bigint[] {
    return this.#options.cluster.voters;
  }

  isLossy(id: bigint): boolean {
    return this.#options.network.isLossy?.(id) === true;
  }

  /** Connects to member `id` to forward client calls. See `PeerNetwork.connectForCalls`. */
  connect(id: bigint, accept: (connection: Connection) => void): Promise<boolean> {
    return this.#options.network.connectForCalls(id, accept);
  }

  accept({ id, lineage }: PeerCaller, connection: Connection): void {
    if (this.onConnection === undefined) return connection.destroy();
    const { writes } = this.#options;
    const isForked = (): boolean => isWithout(writes.applied, parseLineage(lineage));
    this.onConnection(connection, { id, isForked });
  }
}
