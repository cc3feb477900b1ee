/**
 * The simulated wide-area network of `holdfast dev --sites`: a delaying proxy at each member's peer
 * URL. Client traffic is not delayed, as if each client were at the same site as the member it
 * uses.
 */
import { type DelayProxy, NetworkPath, startDelayProxy } from "./delay-proxy.ts";
import type { PlannedMember } from "./plan.ts";

/** A round trip varies by up to this share of the latency. */
const JITTER_SHARE = 0.05;
/**
 * Extracts the calling member's peer port from its request headers. The source address cannot
 * identify the caller, since all connections come from 127.0.0.1.
 */
const CALLER_PORT = /^(?:x-peerurls|x-holdfast-agent): http:\/\/127\.0\.0\.1:(\d+)/im;
/**
 * The placeholder site number for a connection whose caller has not sent its peer URL. A member's
 * first request for the member list is an example.
 */
const UNKNOWN_SITE = 0;

type Place = Pick<PlannedMember, "site" | "peerPort" | "listenPeerPort">;

export class SiteNetwork {
  readonly #latencyMs: (from: number, to: number) => number;
  readonly #jitterShare: number;
  readonly #members: Place[] = [];
  readonly #paths = new Map<string, { readonly sites: number[]; readonly path: NetworkPath }>();
  readonly #cutOff = new Set<number>();
  readonly #proxies: DelayProxy[] = [];

  /**
   * `latencyMs` is the round-trip time between any two sites, or a function that returns it for
   * each pair.
   */
  constructor(
    latencyMs: number | ((from: number, to: number) => number),
    jitterShare = JITTER_SHARE,
  ) {
    this.#latencyMs = typeof latencyMs === "number" ? () => latencyMs : latencyMs;
    this.#jitterShare = jitterShare;
  }

  /** Starts a proxy for each member that has a site. Members may be added by further calls. */
  async start(members: readonly Place[]): Promise<void> {
    this.#members.push(...members);
    for (const { site, peerPort, listenPeerPort } of members) {
      if (site === undefined) continue;
      const route = (chunk: Buffer): NetworkPath | undefined => {
        const port = Number(CALLER_PORT.exec(chunk.toString("latin1"))?.[1]);
        const from = this.#members.find((member) => member.peerPort === port)?.site;
        return from === undefined ? undefined : this.#between(from, site);
      };
      const path = this.#between(UNKNOWN_SITE, site);
      const options = { port: peerPort, targetPort: listenPeerPort, path, route };
      this.#proxies.push(await startDelayProxy(options));
    }
  }

  isCutOff(site: number | undefined): boolean {
    return site !== undefined && this.#cutOff.has(site);
  }

  /** Cuts the site off from all others or, if it is cut off, reconnects it. */
  toggle(site: number): void {
    if (!this.#cutOff.delete(site)) this.#cutOff.add(site);
    this.#applyCuts();
  }

  async close(): Promise<void> {
    await Promise.all(this.#proxies.map((proxy) => proxy.close()));
  }

  #between(from: number, to: number): NetworkPath {
    const key = `${from}-${to}`;
    const known = this.#paths.get(key);
    if (known !== undefined) return known.path;
    const roundTripMs = from === to ? 0 : this.#latencyMs(from, to);
    const path = new NetworkPath(roundTripMs, roundTripMs * this.#jitterShare);
    this.#paths.set(key, { sites: from === to ? [] : [from, to], path });
    this.#applyCuts();
    return path;
  }

  #applyCuts(): void {
    for (const { sites, path } of this.#paths.values()) {
      if (sites.some((site) => this.#cutOff.has(site))) path.cut();
      else path.heal();
    }
  }
}
