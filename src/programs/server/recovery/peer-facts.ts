/**
 * Lets members that run without fleet agents fetch each other's `HostFacts`, from which they detect
 * forks. The facts are served on the peer URLs, and are never pushed.
 *
 * A response is used only if the URL that it came from is among the peer URLs that it reports.
 */
import { randomUUID } from "node:crypto";
import { errorText, isTlsUrl } from "#base";
import { systemClock } from "#host";
import { type HttpClient, type HttpStreamHandler, type Logger, readAll } from "#io";
import { callerOf } from "#peer";
import type { PeerCaller } from "#peer-api";
import { hasAddress, HOST_FACTS, type HostFacts, isAt, succeedOneCluster } from "#recovery";
import { parseAs } from "#schema";
import type { ServerConfig } from "../config/config.ts";

const TARGET = "/members/facts";
/**
 * A request header with the caller's peer URL if the caller wants to be polled back, or else "-".
 * Requiring it keeps web pages from making the request.
 */
const FROM = "x-holdfast-facts-from";
/**
 * A response header with an ID that is random for each start, so that a member can tell its own
 * response from a clone's.
 */
const RUN = "x-holdfast-run";
const BODY_BYTES_MAX = 512 * 1024;
/**
 * The maximum number of non-member URLs to poll. At the limit, a new URL must wait until an old URL
 * is forgotten.
 */
const LEARNED_MAX = 32;
const FORGET_MS = 600_000;

interface Page extends Pick<Awaited<ReturnType<HttpClient["request"]>>, "headers" | "status"> {
  readonly json: string;
}

type OwnUrls = Pick<ServerConfig, "listenPeerUrls" | "advertisePeerUrls">;

interface Local {
  report(): HostFacts;
  isStranger(caller: PeerCaller): boolean;
  /** Asks for the next polling round to start soon. */
  wake(): void;
}

export class PeerFacts {
  /** Access to this host's member. Undefined until the member is running. */
  local: Local | undefined;
  readonly #run = randomUUID();
  readonly #http: HttpClient;
  readonly #timeoutMs: number;
  readonly #offersPlainText: boolean;
  readonly #logger: Logger;
  readonly #learnedAtMs = new Map<string, number>();

  constructor(http: HttpClient, urls: OwnUrls, timeoutMs: number, logger: Logger) {
    this.#http = http;
    this.#offersPlainText =
      !urls.listenPeerUrls.every(isTlsUrl) && !urls.advertisePeerUrls.every(isTlsUrl);
    this.#timeoutMs = timeoutMs;
    this.#logger = logger;
  }

  routes(next: HttpStreamHandler): HttpStreamHandler {
    return (request, response) => {
      const { local } = this;
      const from = request.headers[FROM];
      if (local !== undefined && request.path === TARGET && from !== undefined) {
        this.learn(from);
        const headers = { "content-type": "application/json", [RUN]: this.#run };
        return response.send(200, headers, JSON.stringify(local.report()));
      }
      const caller = callerOf(request.headers);
      if (caller !== undefined && local?.isStranger(caller) !== false)
        this.learn(caller.peerUrls[0]);
      return next(request, response);
    };
  }

  learn(url = ""): void {
    if (!url.includes("://")) return;
    if (this.#learnedAtMs.has(url) || this.#learnedAtMs.size < LEARNED_MAX)
      this.#learnedAtMs.set(url, systemClock.monotonicMs());
    this.local?.wake();
  }

  /**
   * Fetches the other hosts' facts. Never rejects. `ownUrls` are this host's URLs. `servers` in the
   * result lists the URLs that run etcd, an agent or an old release.
   */
  async poll(
    self: HostFacts,
    ownUrls: readonly string[],
    isUrgent: boolean,
  ): Promise<{ others: HostFacts[]; servers: string[] }> {
    const { known, former } = this.#urlsFor(self, ownUrls);
    const others = new Map<string, HostFacts>();
    const servers: string[] = [];
    const ask = async (url: string): Promise<void> => {
      // Ask only hosts in `known` to poll this host in return. A host in `former` belongs to the
      // cluster from which this member was recovered, and by polling it would learn that its
      // cluster has been replaced. That must not happen if that cluster no longer dials this host,
      // because it has then removed this member.
      const isKnown = known.includes(url);
      const from = (isKnown && isUrgent && self.peerUrls[0]) || "-";
      try {
        const { status, json } = await this.#get(url, from);
        if (isKnown && status === 404) servers.push(url);
        const facts = status === 200 ? parseAs(HOST_FACTS, json) : undefined;
        if (facts === undefined || !isAt(facts, [url])) return;
        const isRecoveredToo = succeedOneCluster(self, facts);
        // Also poll all members of the other recovered cluster: its leader may be on a newly added
        // host.
        if (isRecoveredToo) for (const one of memberUrls(facts)) this.learn(one);
        if (isKnown || isRecoveredToo) others.set(facts.peerUrls.join(), facts);
      } catch (error) {
        this.#logger.debug("cannot compare data with a peer", { url, error: errorText(error) });
      }
    };
    await Promise.all([...known, ...former].filter((url) => !isAt(self, [url])).map(ask));
    return { others: [...others.values()], servers };
  }

  /**
   * Returns the peer URLs to poll. `known` has the members' URLs and the URLs passed to `learn`.
   * `former` has the cluster's URLs from before its recovery, where a second recovery of the same
   * cluster may be running. `former` is empty if this cluster is a copy at other addresses.
   */
  #urlsFor(self: HostFacts, ownUrls: readonly string[]): { known: string[]; former: string[] } {
    for (const [url, atMs] of this.#learnedAtMs)
      if (systemClock.monotonicMs() - atMs > FORGET_MS) this.#learnedAtMs.delete(url);
    // A host that uses only TLS must not trust a response in plain text. Its flags count too,
    // because a restore may have registered an https URL in a cluster without TLS.
    const allowsPlainText = this.#offersPlainText || !self.peerUrls.every(isTlsUrl);
    const beyond = (asked: readonly string[], urls: readonly string[]): string[] =>
      urls.filter((url) => !hasAddress(asked, url) && (isTlsUrl(url) || allowsPlainText));
    const listed = memberUrls(self);
    const known = [...listed, ...beyond(listed, [...this.#learnedAtMs.keys()])];
    const peerUrls = self.member?.record?.formerUrls ?? [];
    return { known, former: isAt({ peerUrls }, ownUrls) ? beyond(known, peerUrls) : [] };
  }

  /** Whether `url` leads to this member itself, and not to a clone. Rejects if nothing responds. */
  async leadsHere(url: string): Promise<boolean> {
    return (await this.#get(url, "-")).headers[RUN] === this.#run;
  }

  async #get(url: string, from: string): Promise<Page> {
    const { status, headers, body } = await this.#http.request({
      method: "GET",
      url,
      target: TARGET,
      headers: { [FROM]: from },
      connectTimeoutMs: this.#timeoutMs,
      answerTimeoutMs: this.#timeoutMs,
    });
    const json = (await readAll(body, BODY_BYTES_MAX, this.#timeoutMs)).toString();
    return { status, headers, json };
  }
}

function memberUrls({ member }: HostFacts): string[] {
  return member?.members.flatMap(({ peerUrls }) => peerUrls.slice(0, 1)) ?? [];
}
