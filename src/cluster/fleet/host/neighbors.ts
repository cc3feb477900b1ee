/**
 * The other agents among the hosts that the directory polls. Their facts are whole reports. A
 * neighbor is always a host that this host can reach and whose certificate it trusts.
 */
import { compareKeys, isTlsUrl } from "#base";
import type { Clock, Logger } from "#io";
import { hasAddress, hasAgent, type HostFacts } from "#recovery";
import { type Answer, type FactsTransport, PeerDirectory } from "#supervisor";
import type { JoinTarget } from "../ports.ts";
import type { HostReport } from "../report.ts";

export interface NeighborsOptions {
  /** This agent's boot id, to recognize its own report. */
  readonly boot: string;
  readonly peerUrls: readonly string[];
  /** Whether `transport` uses TLS even for http:// URLs, which makes such URLs safe to poll. */
  readonly isAlwaysTls?: boolean;
  /** Another host's report is valid for this long after it was requested. */
  readonly validMs: number;
  /** It must have checked that the facts of an agent are a `HostReport`. */
  readonly transport: FactsTransport;
  /** Whether a URL may be used. unconfirmed.ts has the rule. */
  readonly mayContact: (url: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Neighbors {
  readonly directory: PeerDirectory;
  readonly #options: NeighborsOptions;
  #listed: readonly string[] = [];

  constructor(options: NeighborsOptions) {
    const { boot, mayContact, clock } = options;
    this.#options = options;
    this.directory = new PeerDirectory({
      run: boot,
      transport: (url, request) => this.#fetch(url, request),
      mayAsk: (url) => this.#mayAsk(url) && mayContact(url),
      onError: (url, error) => this.#logFailure(url, error),
      clock,
    });
  }

  /** Resolves when all hosts have responded or failed. */
  poll(
    self: HostReport,
    urls: readonly string[],
    needsLineage: (last: HostFacts) => boolean,
  ): Promise<void> {
    const listed = urls.filter((url) => this.#mayAsk(url));
    this.#listed = listed;
    return this.directory.poll(self, { listed, former: [], isUrgent: true, needsLineage });
  }

  /** Fetches the reports of the agents at `urls`, by URL. Neither side learns of the other. */
  async peek(urls: readonly string[]): Promise<Map<string, HostReport>> {
    const { transport, boot, logger } = this.#options;
    const allowed = urls.filter((url) => this.#mayAsk(url)).sort(compareKeys);
    const results = await Promise.allSettled(
      allowed.map((url) => transport(url, { omitsLineage: false })),
    );
    const found = new Map<string, HostReport>();
    for (const [at, result] of results.entries()) {
      const url = allowed[at] as string;
      if (result.status === "rejected")
        logger.debug("no agent at a former peer URL", { url, error: String(result.reason) });
      else if (isReport(result.value?.facts) && result.value.facts.boot !== boot)
        found.set(url, result.value.facts);
    }
    return found;
  }

  /**
   * The peer URLs that agents have named. Other callers do not count: a copy without an agent calls
   * under the URL of its original.
   */
  known(): string[] {
    const named = this.reports().flatMap(({ peerUrls, servers }) => [...peerUrls, ...servers]);
    return [...this.directory.agentUrls(), ...named];
  }

  /** The latest report of each agent that still responds. */
  reports(): HostReport[] {
    return Array.from(this.#latest().values(), ({ report }) => report);
  }

  /** When a host's report was requested (monotonic clock). Undefined for this host's own report. */
  askedMs({ peerUrls: [key = ""] }: HostReport): number | undefined {
    return this.#latest().get(key)?.askedMs;
  }

  /** The --join hosts that do not respond, each under the name by which it is listed. */
  silent(listings: readonly JoinTarget[]): string[] {
    const { peerUrls, boot } = this.#options;
    const responderAt = (url: string): string[] | string =>
      hasAddress(peerUrls, url)
        ? boot
        : (this.#reportIn(this.directory.answers.get(url))?.boot ?? []);
    return listings.flatMap(({ name, urls, hosts = 0 }) => {
      const responding = new Set(urls.flatMap(responderAt)).size;
      return Array.from({ length: Math.max(0, hosts - responding) }, () => name);
    });
  }

  /** The URLs at which an agent was expected, but a server without one answered. */
  servers(): string[] {
    return this.#expected().filter((url) => {
      const answer = this.directory.answers.get(url);
      return answer?.errors.length === 0 && !isReport(answer.found);
    });
  }

  #expected(): string[] {
    return [...new Set([...this.#listed, ...this.directory.agentUrls()])];
  }

  #logFailure(url: string, error: string): void {
    const level = this.#expected().includes(url) ? "warn" : "debug";
    this.#options.logger[level]("cannot reach agent", { url, error });
  }

  /** By each host's first peer URL, since a host may respond at several URLs. */
  #latest(): Map<string, { readonly report: HostReport; readonly askedMs: number }> {
    const { answers } = this.directory;
    const latest = new Map<string, { readonly report: HostReport; readonly askedMs: number }>();
    for (const [url, answer] of answers) {
      const report = this.#reportIn(answer);
      if (report === undefined || report.boot === this.#options.boot) continue;
      const [key = url] = report.peerUrls;
      // Ignore a host that is unreachable at its advertised URL: it could not take part in Raft.
      const there = report.peerUrls.includes(url) ? undefined : answers.get(key);
      if (there !== undefined && (there.errors.length > 0 || !isReport(there.found))) continue;
      const { askedMs } = answer;
      if (askedMs >= (latest.get(key)?.askedMs ?? askedMs)) latest.set(key, { report, askedMs });
    }
    return latest;
  }

  /** A report outlasts a failed request, so that one lost packet does not make a host vanish. */
  #reportIn(answer: Answer | undefined): HostReport | undefined {
    const { clock, validMs } = this.#options;
    if (answer === undefined || clock.monotonicMs() - answer.askedMs > validMs) return undefined;
    return isReport(answer.found) ? answer.found : undefined;
  }

  /** False for this host's URLs, and for a URL without TLS if all of this host's URLs use TLS. */
  #mayAsk(url: string): boolean {
    const { peerUrls, isAlwaysTls = false } = this.#options;
    const isSecured = isTlsUrl(url) || (isAlwaysTls && url.startsWith("http:"));
    return !peerUrls.includes(url) && (isSecured || !peerUrls.every(isTlsUrl));
  }

  async #fetch(...[url, request]: Parameters<FactsTransport>): ReturnType<FactsTransport> {
    const response = await this.#options.transport(url, request);
    const report = response?.facts;
    if (!isReport(report) && !this.servers().includes(url) && this.#expected().includes(url))
      this.#logFailure(url, "the server there runs without an agent");
    if (!isReport(report) || report.boot === this.#options.boot) return response;
    if (!report.peerUrls.every((other) => this.#mayAsk(other))) {
      throw new Error(
        `it advertises ${report.peerUrls.join(",")}: this host's own URL, or one without TLS`,
      );
    }
    for (const other of [...report.peerUrls.slice(0, 1), ...report.neighbors])
      if (this.#mayAsk(other)) this.directory.learn(other, true);
    return response;
  }
}

function isReport(found: Answer["found"]): found is HostReport {
  return typeof found === "object" && hasAgent(found);
}
