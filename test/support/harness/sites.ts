/**
 * Three sites on loopback, for real etcd or Holdfast processes: the network of `holdfast dev
 * --sites`, with a round-trip time of its own for each link.
 */
import { SiteNetwork } from "../../../src/programs/dev/site-network.ts";
import { roundTripBetween, type SiteRoundTrips, SITES } from "../../simulated/cluster/sites.ts";
import { LoopbackNetwork, type Network, type Place } from "./network.ts";
import { freePort } from "./ports.ts";

/** What `holdfast health` advises for a round trip of 150 ms. */
export const DISTANT_TIMING = { heartbeatMs: 200, electionMs: 2_000 };

export class ThreeSites implements Network {
  readonly #network: SiteNetwork;
  readonly #sites = new Map<Place, number>();

  /** A round trip takes up to `jitterShare` longer. */
  constructor(roundTripsMs: SiteRoundTrips, jitterShare = 0.1) {
    // Sites count from 1 there. A caller that has not named itself is as far away as any.
    const latencyMs = (from: number, to: number): number =>
      from === 0 ? Math.max(...roundTripsMs) : roundTripBetween(roundTripsMs, from - 1, to - 1);
    this.#network = new SiteNetwork(latencyMs, jitterShare);
  }

  /** Members go to the sites in turn. */
  async place(): Promise<Place> {
    const site = 1 + (this.#sites.size % SITES);
    const place = { ...(await new LoopbackNetwork().place()), listenPeerPort: await freePort() };
    this.#sites.set(place, site);
    await this.#network.start([{ ...place, site }]);
    return place;
  }

  /** Cuts the member's site off from the others or, if it is cut off, reconnects it. */
  toggle(place: Place): void {
    this.#network.toggle(this.#sites.get(place) as number);
  }

  dispose(): void {
    void this.#network.close();
  }
}
