/**
 * Round-trip times to a member's peers, which scale its timeouts and windows
 * (docs/internals/replication.md).
 */
import type { PeerNetwork } from "#peer-api";
import { ETCD_RAFT_OPTIONS, type RawNode } from "#raft";
import {
  INFLIGHT_APPENDS_MAX,
  INFLIGHT_APPENDS_PER_MS,
  LOCAL_ROUND_TRIP_MS_MAX,
  ROUND_TRIPS_UPDATE_MS,
} from "../common/limits.ts";

/** Round-trip times to peers. They are 0 on a local network, and until they are measured. */
export interface RoundTrips {
  /** The time in which a quorum of the connected voters responds to this member. */
  readonly quorumMs: number;
  /** The longer of `quorumMs` and the round trip to the leader. A write takes up to twice this. */
  readonly requestMs: number;
  /** The round trip to the farthest connected member. */
  readonly farthestMs: number;
}

export const LOCAL_ROUND_TRIPS: RoundTrips = {
  quorumMs: 0,
  requestMs: 0,
  farthestMs: 0,
};

export class Distance {
  /** The round-trip times, as computed at a recent Raft tick. */
  roundTrips = LOCAL_ROUND_TRIPS;
  readonly #raft: RawNode["raft"];
  readonly #network: Pick<PeerNetwork, "roundTripMs">;
  readonly #nowMs: () => number;
  #dueMs = 0;

  constructor(
    raft: RawNode["raft"],
    network: Pick<PeerNetwork, "roundTripMs">,
    nowMs: () => number,
  ) {
    this.#raft = raft;
    this.#network = network;
    this.#nowMs = nowMs;
  }

  /** Call it when the leader or the membership changes. The next tick recomputes `roundTrips`. */
  changed(): void {
    this.#dueMs = 0;
  }

  tick(): void {
    if (this.#nowMs() >= this.#dueMs) this.update();
  }

  /**
   * Recomputes `roundTrips`. Also allows more appends in flight to distant followers, so that their
   * latency does not limit throughput.
   */
  update(): RoundTrips {
    const { tracker } = this.#raft;
    this.roundTrips = roundTripsOf(this.#raft, this.#network);
    this.#dueMs = this.#nowMs() + ROUND_TRIPS_UPDATE_MS;
    for (const id of tracker.ids) {
      const wanted = Math.ceil(INFLIGHT_APPENDS_PER_MS * (this.#network.roundTripMs?.(id) ?? 0));
      const appends = Math.max(wanted, ETCD_RAFT_OPTIONS.inflightMessagesMax);
      tracker.progress(id)?.inflights.resize(Math.min(appends, INFLIGHT_APPENDS_MAX));
    }
    return this.roundTrips;
  }
}

export function roundTripsOf(
  { id: self, lead, tracker }: Pick<RawNode["raft"], "id" | "lead" | "tracker">,
  network: Pick<PeerNetwork, "roundTripMs">,
): RoundTrips {
  const peers = tracker.ids.flatMap((id) => {
    const ms = id === self ? undefined : network.roundTripMs?.(id);
    return ms === undefined ? [] : [{ id, ms }];
  });
  if (peers.length === 0) return LOCAL_ROUND_TRIPS;
  peers.sort((a, b) => a.ms - b.ms);
  const needed = tracker.quorumSize - (tracker.isVoter(self) ? 1 : 0);
  const nearest = peers.filter(({ id }) => tracker.isVoter(id)).slice(0, needed);
  const quorumMs = nearest.at(-1)?.ms ?? 0;
  const leaderMs = peers.find(({ id }) => id === lead)?.ms ?? 0;
  return {
    quorumMs: unlessLocal(quorumMs),
    requestMs: unlessLocal(Math.max(quorumMs, leaderMs)),
    farthestMs: unlessLocal(peers.at(-1)?.ms ?? 0),
  };
}

function unlessLocal(ms: number): number {
  return ms <= LOCAL_ROUND_TRIP_MS_MAX ? 0 : Math.ceil(ms);
}
