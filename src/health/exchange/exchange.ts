/**
 * Fetches the reports of other hosts, and keeps the last outcome for each. Reports are never
 * pushed, so every report comes from a host that this host can reach and whose certificate it
 * trusts.
 */
import type { Absence } from "#assessment";
import { codeOf, errorText } from "#base";
import { type Clock, type HttpClient, type PeerMismatch, readAll } from "#io";
import { parseAs } from "#schema";
import {
  CLUSTER_HEADER,
  HOST_HEALTH,
  type HostHealth,
  OTHER_CLUSTER,
  REPORT_PATH,
} from "./report-routes.ts";

/**
 * The size limit of a response from another host. It is large enough for all the certificate
 * revocations that a cluster secret file can hold. A larger response is reported as unreadable.
 */
const BODY_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Error codes that mean that nothing listens at the address: the host is up, but not the process.
 */
const REFUSALS: ReadonlySet<string | undefined> = new Set(["ECONNREFUSED", "ENOENT"]);

interface Reported {
  readonly health: HostHealth;
  /** A lower bound on the clock difference between the sender and this host. */
  readonly skewSeconds?: number;
}

export type ExchangeOutcome =
  | (Reported & { readonly absence?: undefined })
  | {
      readonly health?: undefined;
      readonly absence: Absence;
      readonly mismatch?: PeerMismatch | undefined;
    };

export interface ExchangeOptions {
  /** This host's cluster ID, in hex. */
  readonly clusterId: string;
  readonly http: HttpClient;
  readonly clock: Pick<Clock, "monotonicMs" | "wallMs">;
  readonly timeoutMs: number;
  /** Called with each report, and awaited before the report is stored. */
  readonly onReport: (health: HostHealth, sender: Sender) => Promise<void>;
}

export interface Sender {
  readonly peerUrls: readonly string[];
  /** Fetches another path from the same host. */
  readonly get: (path: string) => Promise<string>;
}

class Unanswered extends Error {
  readonly absence: Absence;
  readonly mismatch: PeerMismatch | undefined;

  constructor(absence: Absence, mismatch?: PeerMismatch) {
    super(absence.text);
    this.absence = absence;
    this.mismatch = mismatch;
  }
}

interface Entry {
  last?: { readonly outcome: ExchangeOutcome; readonly atMs: number };
  /** The last successful report. It is kept when later requests fail. */
  known?: HostHealth;
  asking?: Promise<void> | undefined;
}

type PeerUrls = readonly string[];

export class Exchange {
  readonly #options: ExchangeOptions;
  readonly #stop = new AbortController();
  #entries = new Map<string, Entry>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /** Polls each host that has no request in flight, and forgets unlisted hosts. Never rejects. */
  async refresh(hosts: readonly PeerUrls[]): Promise<void> {
    const before = this.#entries;
    this.#entries = new Map(hosts.map((urls) => [urls.join(), before.get(urls.join()) ?? {}]));
    await Promise.all(hosts.map((urls) => this.#ask(urls)));
  }

  /** The outcome of the last request, if it ended at `sinceMs` or later. */
  outcomeOf(urls: PeerUrls, sinceMs: number): ExchangeOutcome {
    const { last } = this.#entries.get(urls.join()) ?? {};
    if (last !== undefined && last.atMs >= sinceMs) return last.outcome;
    return { absence: { kind: "silent", text: `${urls.join()} did not respond in time` } };
  }

  lastReportOf(urls: PeerUrls): HostHealth | undefined {
    return this.#entries.get(urls.join())?.known;
  }

  close(): void {
    this.#stop.abort();
  }

  #ask(urls: PeerUrls): Promise<void> {
    const entry = this.#entries.get(urls.join()) as Entry;
    entry.asking ??= this.#outcomeAt(urls).then((outcome) => {
      entry.asking = undefined;
      entry.last = { outcome, atMs: this.#options.clock.monotonicMs() };
      if (outcome.health !== undefined) entry.known = outcome.health;
      // Forget the last report: the host was downgraded to a release that provides none.
      else if (outcome.absence.kind === "old") delete entry.known;
    });
    return entry.asking;
  }

  /** Returns the first report from any of the URLs, or else the most informative failure. */
  async #outcomeAt(urls: PeerUrls): Promise<ExchangeOutcome> {
    try {
      return await Promise.any(urls.map((url) => this.#reportAt(url, urls)));
    } catch (thrown) {
      const errors = (thrown as AggregateError).errors as unknown[];
      const [mismatch] = errors.flatMap((one) => (one instanceof Unanswered && one.mismatch) || []);
      const absences = errors.map(
        (error): Absence =>
          error instanceof Unanswered
            ? error.absence
            : { kind: "unreadable", text: errorText(error) },
      );
      const [first = { kind: "silent", text: "it has no peer URL" }] = absences;
      return { absence: absences.find(({ kind }) => kind !== "silent") ?? first, mismatch };
    }
  }

  async #reportAt(url: string, peerUrls: PeerUrls): Promise<Reported> {
    const { clock } = this.#options;
    const askedMs = clock.wallMs();
    const health = parseAs(HOST_HEALTH, await this.#get(url, REPORT_PATH));
    if (health === undefined) throw new Error(`the response of ${url} is not a health report`);
    const { wallMs = askedMs } = health;
    const skewSeconds = Math.max(0, askedMs - wallMs, wallMs - clock.wallMs()) / 1000;
    await this.#options.onReport(health, { peerUrls, get: (path) => this.#get(url, path) });
    return { health, skewSeconds };
  }

  async #get(url: string, target: string): Promise<string> {
    const { clusterId, http, timeoutMs } = this.#options;
    let status: number;
    let text: string;
    try {
      const response = await http.request({
        method: "GET",
        url,
        target,
        headers: { [CLUSTER_HEADER]: clusterId },
        connectTimeoutMs: timeoutMs,
        answerTimeoutMs: timeoutMs,
        signal: this.#stop.signal,
      });
      status = response.status;
      text = (await readAll(response.body, BODY_BYTES_MAX, timeoutMs)).toString();
    } catch (error) {
      const kind = REFUSALS.has(codeOf(error)) ? "down" : "silent";
      const { mismatch } = error as { mismatch?: PeerMismatch };
      throw new Unanswered(
        { kind, text: `${url}: ${codeOf(error) ?? errorText(error)}` },
        mismatch,
      );
    }
    if (status === 200) return text;
    throw new Unanswered(absenceOf(url, status, text.trim().slice(0, 100)));
  }
}

function absenceOf(url: string, status: number, text: string): Absence {
  if (status === 404) return { kind: "old", text: "etcd" };
  if (status === OTHER_CLUSTER) return { kind: "foreign", text: `a member of cluster ${text}` };
  // Holdfast sends these 503 responses while its member starts or is not running. Any other status
  // above 500 comes from a proxy, and says nothing about the host.
  const isOwn = status === 503 && /^503 (the member is starting|no member runs)/.test(text);
  const kind = isOwn ? "down" : status > 500 ? "silent" : "unreadable";
  return { kind, text: `${url} responds with: ${text}` };
}
