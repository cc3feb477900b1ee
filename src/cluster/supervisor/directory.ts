/**
 * How a host, with or without an agent, learns about the others. It keeps their latest facts, which
 * are fetched and never pushed. A host asks the members of its cluster, any stranger that calls it,
 * and the members of any other side that it finds, so that the hosts of both sides see each other.
 */
import { errorText, scaledTimeoutMs } from "#base";
import { type Clock, sleep, type Timers } from "#io";
import type { PeerCaller } from "#peer-api";
import {
  areRestoredApart,
  areRivals,
  hasAddress,
  hasAgent,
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
const LEARNED_MAX = 64;
/** A URL is forgotten when nothing has named it for this long. */
const FORGET_MS = 600_000;
const ERRORS_MAX = 8;
/** A running cluster dials its members' addresses every 100 ms. */
const CALLERS_WAIT_MS = 300;

/** Gives the old cluster of an empty or newly restored host time to call it, if it still runs. */
export async function waitForCallers(timers: Timers, electionTimeoutMs: number): Promise<void> {
  await sleep(timers, scaledTimeoutMs(CALLERS_WAIT_MS, electionTimeoutMs));
}

interface FactsRequest {
  /** This host's peer URL, if the other host is to poll it in return. */
  readonly from?: string | undefined;
  /** Whether the host at `from` has an agent. */
  readonly isFromAgent?: boolean;
  /** Whether the other host may leave out its lineage, which is most of its facts. */
  readonly omitsLineage: boolean;
}

/**
 * Fetches the facts of the host at `url`. Resolves to undefined if etcd runs there. Rejects if
 * nothing responds in time.
 */
export type FactsTransport = (
  url: string,
  request: FactsRequest,
) => Promise<{ readonly facts: HostFacts; readonly run: string | undefined } | undefined>;

export interface Answer {
  /** The last response at a URL. "server" is one that has no facts, such as etcd. */
  readonly found: HostFacts | "server" | undefined;
  /** When that response was requested (monotonic clock). */
  readonly askedMs: number;
  /** The different ways in which requests have failed since, the latest last. */
  readonly errors: readonly string[];
}

export interface DirectoryOptions {
  /** Random for each start, so that a host can tell its own response from a clone's. */
  readonly run: string;
  readonly transport: FactsTransport;
  /** Whether `self` may ask a URL that is not in `Round.listed`. */
  readonly mayAsk: (url: string, self: HostFacts) => boolean;
  /** Called once for each way in which requests to a URL fail, until it responds again. */
  readonly onError: (url: string, error: string) => void;
  readonly clock: Clock;
}

interface Local {
  report(omitsLineage?: boolean): HostFacts;
  isStranger(caller: PeerCaller): boolean;
  /** Asks for the next polling round to start soon. */
  readonly wake: (() => void) | undefined;
}

interface Round {
  readonly listed: readonly string[];
  /**
   * The cluster's URLs from before its recovery or restore. They count only if a second recovery
   * or restore of the same cluster runs there.
   */
  readonly former: readonly string[];
  /** Whether the other hosts are asked to poll this one in return. */
  readonly isUrgent: boolean;
  /** Whether to ask for a host's lineage, given its last facts. By default, always. */
  readonly needsLineage?: (last: HostFacts) => boolean;
}

export class PeerDirectory {
  readonly run: string;
  /** Access to this host. Undefined while it has no facts to serve. */
  local: Local | undefined;
  readonly #options: DirectoryOptions;
  readonly #learned = new Map<string, { readonly atMs: number; readonly isAgent: boolean }>();
  readonly #answers = new Map<string, Answer>();
  readonly #asking = new Map<string, Promise<void>>();

  constructor(options: DirectoryOptions) {
    this.run = options.run;
    this.#options = options;
  }

  get answers(): ReadonlyMap<string, Answer> {
    return this.#answers;
  }

  /** The hosts that answered the last request, at one of the peer URLs that they report. */
  others(): HostFacts[] {
    const hosts = new Map<string, HostFacts>();
    for (const [url, { found, errors }] of this.#answers)
      if (errors.length === 0 && typeof found === "object" && isAt(found, [url]))
        hosts.set(found.peerUrls.join(), found);
    return [...hosts.values()];
  }

  /** The URLs at which a server without facts runs, such as etcd. */
  servers(): string[] {
    return [...this.#answers].flatMap(([url, { found, errors }]) =>
      found === "server" && errors.length === 0 ? url : [],
    );
  }

  /** The learned URLs at which an agent was said to run. */
  agentUrls(): string[] {
    return [...this.#learned].flatMap(([url, { isAgent }]) => (isAgent ? url : []));
  }

  errorAt(url: string): string | undefined {
    return this.#answers.get(url)?.errors.at(-1);
  }

  /** This host's facts, for another host. */
  answer({ from, isFromAgent, omitsLineage }: FactsRequest): HostFacts | undefined {
    if (this.local !== undefined) this.learn(from, isFromAgent);
    return this.local?.report(omitsLineage);
  }

  /** Takes note of the sender of a Raft request. */
  calledBy(caller: PeerCaller): void {
    if (this.local?.isStranger(caller) !== false) this.learn(caller.peerUrls[0]);
  }

  learn(url = "", isAgent = false): void {
    if (!url.includes("://")) return;
    const last = this.#learned.get(url);
    const atMs = this.#options.clock.monotonicMs();
    if (last !== undefined || this.#learned.size < LEARNED_MAX)
      this.#learned.set(url, { atMs, isAgent: isAgent || last?.isAgent === true });
    this.local?.wake?.();
  }

  /** Fetches the other hosts' facts. Never rejects. */
  async poll(self: HostFacts, round: Round): Promise<void> {
    const { clock, mayAsk } = this.#options;
    const { listed, former, isUrgent, needsLineage = () => true } = round;
    for (const [url, { atMs }] of this.#learned)
      if (clock.monotonicMs() - atMs > FORGET_MS) this.#learned.delete(url);
    const isOther = (url: string): boolean => !isAt(self, [url]);
    const learned = (): string[] =>
      [...this.#learned.keys()].filter((url) => isOther(url) && mayAsk(url, self));
    const known = new Set([...listed.filter(isOther), ...learned()]);
    const left = former.filter(
      (url) => isOther(url) && !hasAddress([...known], url) && mayAsk(url, self),
    );
    for (const url of this.#answers.keys())
      if (!known.has(url) && !left.includes(url)) this.#answers.delete(url);
    const ask = (url: string, isKnown: boolean, isMutual: boolean): Promise<void> => {
      const { found, errors } = this.#answers.get(url) ?? {};
      const omitsLineage = typeof found === "object" && !errors?.length && !needsLineage(found);
      const from = isMutual ? self.peerUrls[0] : undefined;
      const asking =
        this.#asking.get(url) ??
        this.#ask(self, url, isKnown, { from, isFromAgent: hasAgent(self), omitsLineage }).finally(
          () => this.#asking.delete(url),
        );
      this.#asking.set(url, asking);
      return asking;
    };
    // A host in `former` is never asked to poll this one, or it would learn that its cluster has
    // been replaced. If that cluster no longer dials this host, it has removed this member.
    await Promise.all([
      ...Array.from(known, (url) => ask(url, true, isUrgent)),
      ...left.map((url) => ask(url, false, false)),
    ]);
    const met = learned().filter((url) => !known.has(url) && !hasAddress(left, url));
    await Promise.all(met.map((url) => ask(url, true, true)));
  }

  /** Whether `url` leads to this host itself, and not to a clone. Rejects if nothing responds. */
  async leadsHere(url: string): Promise<boolean> {
    return (await this.#options.transport(url, { omitsLineage: true }))?.run === this.run;
  }

  async #ask(self: HostFacts, url: string, isKnown: boolean, request: FactsRequest): Promise<void> {
    const { transport, clock, onError } = this.#options;
    const askedMs = clock.monotonicMs();
    try {
      const { facts } = (await transport(url, request)) ?? {};
      const counts =
        isKnown || (facts && (succeedOneCluster(self, facts) || areRestoredApart(self, facts)));
      const found = counts ? (facts ?? "server") : undefined;
      this.#answers.set(url, { found, askedMs, errors: [] });
      if (typeof found === "object" && isAt(found, [url])) this.#meetSideOf(self, found);
    } catch (failure) {
      const error = errorText(failure);
      const last = this.#answers.get(url) ?? { found: undefined, askedMs, errors: [] };
      const others = last.errors.filter((one) => one !== error);
      this.#answers.set(url, { ...last, errors: [...others, error].slice(-ERRORS_MAX) });
      if (others.length === last.errors.length) onError(url, error);
    }
  }

  /**
   * The other side's leader may be on a host that this side has never known. Agents tell each other
   * which hosts they reach instead, because the member list of a copy names its original's hosts.
   */
  #meetSideOf(self: HostFacts, other: HostFacts): void {
    if (hasAgent(self) && hasAgent(other)) return;
    if (isSameCluster(self.cluster, other.cluster) || !areRivals(self, other)) return;
    for (const url of memberUrlsOf(other)) if (this.#options.mayAsk(url, self)) this.learn(url);
  }
}
