/**
 * Keeps the latest report of every other host. Reports are fetched, never pushed, so a neighbor is
 * always a host that this host can reach and whose certificate it trusts. Each request includes the
 * caller's URL, which is how new hosts are discovered.
 */
import { compareKeys, isTlsUrl, toError } from "#base";
import type { Clock, Logger } from "#io";
import { type JoinTarget, NotAnAgent } from "../ports.ts";
import type { HostReport } from "../report.ts";

/**
 * The limit on URLs polled in addition to --join and the member list. At the limit, new URLs are
 * ignored until a learned URL is dropped.
 */
const LEARNED_MAX = 64;
/** A learned URL that has not responded for this long is dropped. */
const FORGET_MS = 600_000;
/** How many logged errors are remembered per URL, to avoid logging them again. */
const LOGGED_MAX = 8;

export interface NeighborsOptions {
  /** This agent's boot id, to recognize its own report. */
  readonly boot: string;
  readonly peerUrls: readonly string[];
  /** Whether `fetch` uses TLS even for http:// URLs, which makes such URLs safe to poll. */
  readonly isAlwaysTls?: boolean;
  /** Another host's report is valid for this long after it was requested. */
  readonly validMs: number;
  readonly fetch: (url: string, withLineage: boolean) => Promise<HostReport>;
  /** Like `fetch`, but does not reveal this host's URL to the other host. */
  readonly peek: (url: string) => Promise<HostReport>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Neighbors {
  readonly #options: NeighborsOptions;
  /** When each URL was learned or last responded. */
  readonly #learned = new Map<string, number>();
  /**
   * Each host's latest report, keyed by its first peer URL, since it may respond at several URLs.
   */
  readonly #reports = new Map<string, { readonly report: HostReport; readonly askedMs: number }>();
  /** The agent that last responded at each URL, which may be this one. */
  readonly #responders = new Map<string, { readonly boot: string; readonly askedMs: number }>();
  readonly #fetching = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, Error>();
  /**
   * The errors logged for each URL since it last responded. Several are kept, because requests to a
   * dead host fail in varying ways.
   */
  readonly #logged = new Map<string, readonly string[]>();

  constructor(options: NeighborsOptions) {
    this.#options = options;
  }

  learn(url: string): void {
    if (this.#learned.has(url) || this.#learned.size >= LEARNED_MAX) return;
    if (this.mayAsk(url)) this.#learned.set(url, this.#options.clock.monotonicMs());
  }

  /**
   * Fetches a report from every URL that has no request in flight. Resolves when all have responded
   * or failed. `needsLineage` decides from a URL's previous report whether to request its lineage.
   */
  async poll(urls: readonly string[], needsLineage: (last: HostReport) => boolean): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [url, atMs] of this.#learned)
      if (nowMs - atMs > FORGET_MS) this.#learned.delete(url);
    const wanted = new Set([...urls, ...this.#learned.keys()].filter((url) => this.mayAsk(url)));
    for (const byUrl of [this.#failures, this.#logged, this.#responders])
      for (const url of byUrl.keys()) if (!wanted.has(url)) byUrl.delete(url);
    const reports = this.reports();
    for (const url of wanted) {
      if (this.#fetching.has(url)) continue;
      const last = reports.find(({ boot }) => boot === this.#responders.get(url)?.boot);
      this.#fetching.set(
        url,
        this.#ask(url, last === undefined || needsLineage(last)).finally(() =>
          this.#fetching.delete(url),
        ),
      );
    }
    await Promise.all(this.#fetching.values());
  }

  /**
   * Fetches the reports of the hosts at `urls`, keyed by URL, without recording those hosts as
   * neighbors.
   */
  async peek(urls: readonly string[]): Promise<Map<string, HostReport>> {
    const { peek, boot, logger } = this.#options;
    const found = new Map<string, HostReport>();
    const ask = async (url: string): Promise<void> => {
      try {
        const report = await peek(url);
        if (report.boot !== boot) found.set(url, report);
      } catch (error) {
        logger.debug("no agent at a former peer URL", { url, error: toError(error).message });
      }
    };
    await Promise.all(urls.filter((url) => this.mayAsk(url)).map(ask));
    return new Map([...found].sort(([a], [b]) => compareKeys(a, b)));
  }

  /** The peer URLs learned from callers and from the reports of other hosts. */
  known(): string[] {
    const named = this.reports().flatMap(({ peerUrls, servers }) => [...peerUrls, ...servers]);
    return [...this.#learned.keys(), ...named];
  }

  /** The latest report of each host that still responds. Expired reports are dropped. */
  reports(): HostReport[] {
    const { clock, validMs } = this.#options;
    for (const [key, { askedMs }] of this.#reports) {
      if (clock.monotonicMs() - askedMs > validMs) this.#reports.delete(key);
    }
    return [...this.#reports.values()].map(({ report }) => report);
  }

  /** The --join hosts that do not respond, each under the name by which it is listed. */
  silent(listings: readonly JoinTarget[]): string[] {
    const { clock, validMs, peerUrls, boot } = this.#options;
    const responderAt = (url: string): string[] => {
      if (peerUrls.includes(url)) return [boot];
      const last = this.#responders.get(url);
      return last !== undefined && clock.monotonicMs() - last.askedMs <= validMs ? [last.boot] : [];
    };
    return listings.flatMap(({ name, urls, hosts = 0 }) => {
      const responding = new Set(urls.flatMap(responderAt)).size;
      return Array.from({ length: Math.max(0, hosts - responding) }, () => name);
    });
  }

  /** The URLs at which a server without an agent answered the last request. */
  servers(): string[] {
    return [...this.#failures].flatMap(([url, error]) => (error instanceof NotAnAgent ? url : []));
  }

  /** Why the last request to `url` failed, unless a server without an agent answered it. */
  errorAt(url: string): string | undefined {
    const error = this.#failures.get(url);
    return error instanceof NotAnAgent ? undefined : error?.message;
  }

  /** When a host's report was requested (monotonic clock). Undefined for this host's own report. */
  askedMs({ peerUrls: [key = ""] }: HostReport): number | undefined {
    return this.#reports.get(key)?.askedMs;
  }

  /**
   * Whether `url` may be polled. False for this host's URLs, and for a non-TLS URL if all of this
   * host's URLs use TLS.
   */
  mayAsk(url: string): boolean {
    const { peerUrls, isAlwaysTls = false } = this.#options;
    const isSecured = isTlsUrl(url) || (isAlwaysTls && url.startsWith("http:"));
    return !peerUrls.includes(url) && (isSecured || !peerUrls.every(isTlsUrl));
  }

  async #ask(url: string, withLineage: boolean): Promise<void> {
    const { fetch, clock, logger, boot } = this.#options;
    const askedMs = clock.monotonicMs();
    try {
      const report = await fetch(url, withLineage);
      this.#responders.set(url, { boot: report.boot, askedMs });
      if (report.boot === boot) return;
      if (!report.peerUrls.every((other) => this.mayAsk(other))) {
        throw new Error(
          `it advertises ${report.peerUrls.join(",")}: this host's own URL, or one without TLS`,
        );
      }
      this.#failures.delete(url);
      this.#logged.delete(url);
      this.#keep(url, report, askedMs);
    } catch (error) {
      const failure = toError(error);
      this.#failures.set(url, failure);
      const logged = this.#logged.get(url) ?? [];
      if (logged.includes(failure.message)) return;
      this.#logged.set(url, [...logged, failure.message].slice(-LOGGED_MAX));
      logger.warn("cannot reach agent", { url, error: failure.message });
    }
  }

  #keep(url: string, report: HostReport, askedMs: number): void {
    const [key = url] = report.peerUrls;
    if (this.#learned.has(url)) this.#learned.set(url, askedMs);
    for (const other of [key, ...report.neighbors]) this.learn(other);
    // Ignore a host that is unreachable at its advertised URL: it could not take part in Raft.
    if (!report.peerUrls.includes(url) && this.#failures.has(key)) return;
    if (askedMs >= (this.#reports.get(key)?.askedMs ?? askedMs))
      this.#reports.set(key, { report, askedMs });
  }
}
