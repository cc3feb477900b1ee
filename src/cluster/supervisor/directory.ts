/**
 * Keeps the latest `HostFacts` of the other hosts, from which forks are detected. Facts are
 * fetched, never pushed. A host asks the members of its cluster, any stranger that calls it, and
 * the members of any other side that it finds, so that the hosts of both sides all see each other.
 *
 * A response is used only if the URL that it came from is among the peer URLs that it reports.
 */
import { errorText, scaledTimeoutMs } from "#base";
import { type Clock, type Logger, sleep, type Timers } from "#io";
import type { PeerCaller } from "#peer-api";
import {
  areRivals,
  hasAddress,
  type HostFacts,
  isAt,
  isSameCluster,
  memberUrlsOf,
  succeedOneCluster,
} from "#recovery";

/**
 * The maximum number of non-member URLs to poll. At the limit, a new URL must wait until an old URL
 * is forgotten.
 */
const LEARNED_MAX = 32;
const FORGET_MS = 600_000;
/** A running cluster dials its members' addresses every 100 ms. */
const CALLERS_WAIT_MS = 300;

/** Gives the old cluster of an empty or newly restored host time to call it, if it still runs. */
export async function waitForCallers(timers: Timers, electionTimeoutMs: number): Promise<void> {
  await sleep(timers, scaledTimeoutMs(CALLERS_WAIT_MS, electionTimeoutMs));
}

/**
 * Fetches the facts of the host at `url`, and asks it to poll `from` in return. Resolves to
 * undefined if etcd or an old release runs there. Rejects if nothing responds in time.
 */
export type FactsTransport = (
  url: string,
  from?: string,
) => Promise<{ readonly facts: HostFacts; readonly run: string | undefined } | undefined>;

export interface DirectoryOptions {
  /** Random for each start, so that a host can tell its own response from a clone's. */
  readonly run: string;
  readonly transport: FactsTransport;
  /** Whether `self` may ask a URL that is not in `Round.listed`. */
  readonly mayAsk: (url: string, self: HostFacts) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Local {
  report(): HostFacts;
  isStranger(caller: PeerCaller): boolean;
  /** Asks for the next polling round to start soon. */
  readonly wake: (() => void) | undefined;
}

interface Round {
  readonly listed: readonly string[];
  /**
   * The cluster's URLs from before its recovery. They count only if a second recovery of the same
   * cluster runs there.
   */
  readonly former: readonly string[];
  /** Whether the other hosts are asked to poll this one in return. */
  readonly isUrgent: boolean;
}

export class PeerDirectory {
  readonly run: string;
  /** Access to this host. Undefined while it has no facts to serve. */
  local: Local | undefined;
  readonly #options: DirectoryOptions;
  readonly #learnedAtMs = new Map<string, number>();
  /** What responded to the last request at each URL. "server" is etcd or an old release. */
  readonly #found = new Map<string, HostFacts | "server">();
  /** Why the last request to a URL failed. */
  readonly #errors = new Map<string, string>();
  readonly #asking = new Map<string, Promise<void>>();

  constructor(options: DirectoryOptions) {
    this.run = options.run;
    this.#options = options;
  }

  others(): HostFacts[] {
    const hosts = [...this.#found.values()].filter((one) => one !== "server");
    return [...new Map(hosts.map((host) => [host.peerUrls.join(), host])).values()];
  }

  /** The URLs at which etcd or an old release runs. */
  servers(): string[] {
    return [...this.#found].flatMap(([url, found]) => (found === "server" ? url : []));
  }

  errorAt(url: string): string | undefined {
    return this.#errors.get(url);
  }

  /** This host's facts, for a caller that may want to be polled back at `from`. */
  answer(from: string | undefined): HostFacts | undefined {
    if (this.local !== undefined) this.learn(from);
    return this.local?.report();
  }

  /** Takes note of the sender of a Raft request. */
  calledBy(caller: PeerCaller): void {
    if (this.local?.isStranger(caller) !== false) this.learn(caller.peerUrls[0]);
  }

  learn(url = ""): void {
    if (!url.includes("://")) return;
    if (this.#learnedAtMs.has(url) || this.#learnedAtMs.size < LEARNED_MAX)
      this.#learnedAtMs.set(url, this.#options.clock.monotonicMs());
    this.local?.wake?.();
  }

  /** Fetches the other hosts' facts. Never rejects. */
  async poll(self: HostFacts, { listed, former, isUrgent }: Round): Promise<void> {
    const { clock, mayAsk } = this.#options;
    for (const [url, atMs] of this.#learnedAtMs)
      if (clock.monotonicMs() - atMs > FORGET_MS) this.#learnedAtMs.delete(url);
    const beyond = (asked: readonly string[], urls: Iterable<string>): string[] =>
      [...urls].filter((url) => !hasAddress(asked, url) && mayAsk(url, self));
    const known = [...listed, ...beyond(listed, this.#learnedAtMs.keys())];
    const urls = [...known, ...beyond(known, former)].filter((url) => !isAt(self, [url]));
    for (const byUrl of [this.#found, this.#errors])
      for (const url of byUrl.keys()) if (!urls.includes(url)) byUrl.delete(url);
    // A host in `former` is never asked to poll this one, or it would learn that its cluster has
    // been replaced. If that cluster no longer dials this host, it has removed this member.
    const from = isUrgent ? self.peerUrls[0] : undefined;
    await Promise.all(urls.map((url) => this.#ask(self, url, known.includes(url), from)));
    const met = beyond(urls, this.#learnedAtMs.keys()).filter((url) => !isAt(self, [url]));
    await Promise.all(met.map((url) => this.#ask(self, url, true, self.peerUrls[0])));
  }

  /** Whether `url` leads to this host itself, and not to a clone. Rejects if nothing responds. */
  async leadsHere(url: string): Promise<boolean> {
    return (await this.#options.transport(url))?.run === this.run;
  }

  #ask(self: HostFacts, url: string, isKnown: boolean, from: string | undefined): Promise<void> {
    const { transport, logger } = this.#options;
    const ask = async (): Promise<HostFacts | "server" | undefined> => {
      const { facts } = (await transport(url, isKnown ? from : undefined)) ?? {};
      this.#errors.delete(url);
      if (facts === undefined) return isKnown ? "server" : undefined;
      if (!isAt(facts, [url]) || !(isKnown || succeedOneCluster(self, facts))) return undefined;
      // The other side's leader may be on a host that this side has never known.
      if (!isSameCluster(self.cluster, facts.cluster) && areRivals(self, facts))
        for (const one of memberUrlsOf(facts)) this.learn(one);
      return facts;
    };
    const asking =
      this.#asking.get(url) ??
      ask()
        .catch((error: unknown) => {
          this.#errors.set(url, errorText(error));
          logger.debug("cannot compare data with a peer", { url, error: errorText(error) });
          return undefined;
        })
        .then((found) => {
          this.#asking.delete(url);
          if (found === undefined) this.#found.delete(url);
          else this.#found.set(url, found);
        });
    this.#asking.set(url, asking);
    return asking;
  }
}
