/**
 * Polls the cluster in the background, so that the console's charts and events cover the recent
 * past.
 */
import { type Client, isRefusal, type TlsOptions } from "#client";
import { httpGet } from "#cli/http-get";
import {
  type ClusterLoad,
  type ClusterReader,
  isDetailsUrl,
  listByMajority,
  QUORUM_MS,
  type LoadQuery,
  pollCluster,
  pollLoad,
  RootNeeded,
} from "#health-report";
import { assessPoll, type ClusterPoll, tlsHintOf } from "#verdict";
import type { ClusterView, FleetView, ChartSample, Outage } from "./api.ts";
import {
  type ClusterState,
  clusterStateOf,
  type ClusterObservation,
  sampleOf,
} from "./cluster-view.ts";
import type { KnownEndpoints } from "./endpoints.ts";
import { LinkBlame } from "./link-blame.ts";
import { isDenied, RequestRefused, refusalOf } from "./request.ts";
import { RevisionTimes } from "./revision-times.ts";
import { Timeline } from "./timeline.ts";

const PERIOD_MS = 2_000;
/** The polling period while no page is open. */
const IDLE_PERIOD_MS = 15_000;
const MEMBER_TIMEOUT_MS = 4_000;
/** A poll waits much longer for a frozen member. Pages do not wait for it beyond this. */
const OVERDUE_MS = 2_000;
/** Long enough for the client to turn from a frozen member to another. */
const CONTACT_TIMEOUT_MS = 2_800;
const CHART_MS = 10 * 60_000;
/** The health verdict uses the wording of this etcdctl minor version. */
const ETCDCTL_MINOR = 7;

export class Monitor {
  readonly timeline = new Timeline();
  readonly revisionTimes = new RevisionTimes();
  readonly sinceMs = Date.now();
  /** The fleet's latest status. Undefined if the members run without agents. */
  fleet: FleetView | undefined;
  readonly #client: Client;
  readonly #endpoints: KnownEndpoints;
  readonly #linkBlame = new LinkBlame();
  readonly #tls: TlsOptions | undefined;
  readonly #closed = new AbortController();
  readonly #timer = setInterval(() => {
    void this.refresh(IDLE_PERIOD_MS);
    // A page that is opened during an outage shows when that began.
    void this.checkContact();
  }, IDLE_PERIOD_MS / 3);
  /** Whether `fleet` is from an earlier poll, because no host responded to the last request. */
  #isFleetStale = false;
  #samples: ChartSample[] = [];
  #last: ClusterObservation | undefined;
  #state: ClusterState | RequestRefused = new RequestRefused(
    "unavailable",
    "The console is starting.",
  );
  #refreshing: Promise<void> | undefined;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  /** Resolves when the latest poll has run for OVERDUE_MS. */
  #overdue: Promise<void> | undefined;
  /** The URLs that responded to the last finished poll, and to the latest one so far. */
  #responded: ReadonlyMap<string, bigint> = new Map();
  #responding: ReadonlyMap<string, bigint> = new Map();
  /** When reads began to fail. Undefined while they work. */
  #outageMs: number | undefined;
  /** The running check of contact, which all callers share, so that results come in order. */
  #checking: Promise<Outage | undefined> | undefined;
  /** Aborted to drop the result of the running poll. Undefined if that replaces a dropped one. */
  #droppable: AbortController | undefined;

  constructor(client: Client, endpoints: KnownEndpoints, tls: TlsOptions | undefined) {
    this.#client = client;
    this.#endpoints = endpoints;
    this.#tls = tls;
    endpoints.applyTo(client);
    // Learn the other members now, while the given endpoints are likely to work.
    void this.refresh();
  }

  /** Why the last poll failed, if it did. */
  get failure(): RequestRefused | undefined {
    return this.#state instanceof RequestRefused ? this.#state : undefined;
  }

  /** The etcd versions of the members that responded to the last poll. */
  get versions(): string[] {
    return this.#last?.assessment.rows.flatMap(({ version }) => version ?? []) ?? [];
  }

  /** Says why and since when the cluster serves no reads, if so. It needs no permission. */
  checkContact(): Promise<Outage | undefined> {
    return (this.#checking ??= this.#checkContact().finally(() => {
      this.#checking = undefined;
    }));
  }

  async #checkContact(): Promise<Outage | undefined> {
    const atMs = Date.now();
    const problem = await this.#client.cluster
      .memberList({ timeoutMs: CONTACT_TIMEOUT_MS, requireLeader: true })
      .then(
        () => undefined,
        // Refused credentials are a response too. Each page reports them.
        (error: unknown) => (isAboutCredentials(error) ? undefined : refusalOf(error).message),
      );
    const hasContact = problem === undefined;
    if (hasContact !== (this.#outageMs === undefined) && !this.#closed.signal.aborted) {
      this.#outageMs = hasContact ? undefined : atMs;
      this.timeline.observeService(this.#outageMs ?? Date.now(), hasContact);
      // Replace a running poll, which would mix what was before and after. Keep one that is a
      // replacement itself, so that some poll ends even if contact comes and goes.
      if (this.#refreshing === undefined) this.#startPoll(new AbortController());
      else if (this.#droppable !== undefined) this.#startPoll(undefined);
    }
    if (hasContact) return undefined;
    // A failed poll knows more, such as that a TLS flag is missing.
    return { problem: this.failure?.message ?? problem, sinceMs: this.#outageMs ?? atMs };
  }

  /** Polls the cluster, unless the last poll is less than `ageMsMax` old. Never rejects. */
  async refresh(ageMsMax = PERIOD_MS): Promise<void> {
    const isDue = performance.now() - this.#refreshedAtMs >= ageMsMax;
    if (isDue && this.#refreshing === undefined) this.#startPoll(new AbortController());
    while (this.#refreshing !== undefined) await this.#refreshing;
  }

  /** Like `refresh`, but does not wait for a poll that is overdue. */
  async refreshBriefly(): Promise<void> {
    await Promise.race([this.refresh(), this.#overdue]);
  }

  #startPoll(droppable: AbortController | undefined): void {
    this.#overdue = new Promise((resolve) => setTimeout(resolve, OVERDUE_MS).unref());
    this.#droppable?.abort();
    this.#droppable = droppable;
    const isDropped = (): boolean => droppable?.signal.aborted === true;
    const atMs = Date.now();
    this.#refreshing = this.#observe(atMs, isDropped)
      .catch((error: Error) => {
        if (!isDropped()) this.#fail(atMs, error);
      })
      .finally(() => {
        if (isDropped()) return;
        this.#refreshing = undefined;
        this.#refreshedAtMs = performance.now();
      });
  }

  #fail(atMs: number, error: Error): void {
    if (error instanceof RequestRefused) {
      this.#state = error;
      return;
    }
    const remedy = "Check that the members are running, and the console's --endpoints.";
    const text = `${error.message}${tlsHintOf(error)}. ${remedy}`;
    this.#state = new RequestRefused("unavailable", text);
    this.timeline.observeSilence(atMs, error.message);
  }

  async cluster(): Promise<ClusterView> {
    await this.refreshBriefly();
    const late = [...this.#responded.keys()].filter((url) => !this.#responding.has(url));
    if (late.length > 0 && !(this.#state instanceof RequestRefused)) {
      const rest = "The rest of this page is from before that.";
      const summary = `Waiting for a response from ${late.sort().join(", ")}. ${rest}`;
      const tone = this.#state.tone === "error" ? "error" : "warning";
      return { ...this.#state, tone, summary, samples: this.#samples };
    }
    await this.refresh();
    if (this.#state instanceof RequestRefused) throw this.#state;
    return { ...this.#state, samples: this.#samples };
  }

  async currentFleet(): Promise<FleetView | undefined> {
    await this.cluster();
    if (!this.#isFleetStale) return this.fleet;
    const text = "No host responds with the fleet's status. Check that the agents are running.";
    throw new RequestRefused("unavailable", text);
  }

  /**
   * Fetches load statistics on demand. They are not polled in the background, because each member
   * stores its own recent statistics.
   */
  async load(query: LoadQuery): Promise<ClusterLoad> {
    const failures: unknown[] = [];
    try {
      return await pollLoad(this.#reader(failures), this.#client.endpoints, query);
    } catch (error) {
      if (!(error instanceof RootNeeded)) throw failures.find(isAboutCredentials) ?? error;
      throw new RequestRefused(
        "denied",
        "This view shows user names and keys, so it needs the role root.",
      );
    }
  }

  close(): void {
    clearInterval(this.#timer);
    this.#closed.abort();
  }

  async #observe(atMs: number, isDropped: () => boolean): Promise<void> {
    const failures: unknown[] = [];
    const responders = new Map<string, bigint>();
    this.#responding = responders;
    const reader = this.#reader(failures, responders);
    const poll = await pollCluster(reader, this.#client.endpoints).finally(() => {
      // Report rejected credentials as an error. Otherwise the members would appear to be down.
      const refused = failures.find(isAboutCredentials);
      if (refused !== undefined) throw refusalOf(refused);
    });
    await this.#readFleet(poll);
    if (isDropped()) return;
    const before = this.#last;
    const assessment = this.#linkBlame.temper(assessPoll(poll, ETCDCTL_MINOR), atMs);
    const now = { atMs, poll, assessment };
    if (!this.#closed.signal.aborted) {
      this.#endpoints.learn(poll.members, responders);
      this.#endpoints.applyTo(this.#client);
    }
    const leader = poll.members.find(({ member, status }) => status?.leader === member.id)?.status;
    if (leader !== undefined) this.revisionTimes.note(leader.header.revision, atMs, Date.now());
    for (const { repairEvents = [] } of poll.members) this.timeline.addRepairs(repairEvents);
    this.timeline.observe(now, before);
    if (before !== undefined) {
      const recent = this.#samples.filter((sample) => sample.atMs > atMs - CHART_MS);
      this.#samples = [...recent, sampleOf(now, before)];
    }
    this.#last = now;
    this.#responded = responders;
    this.#state = clusterStateOf(now, this.#isFleetStale ? undefined : this.fleet);
  }

  /**
   * Updates `fleet` from the /fleet/status page of any host that serves it. Only `holdfast agent`
   * serves that page, so `fleet` is undefined in a cluster without agents.
   */
  async #readFleet(poll: ClusterPoll): Promise<void> {
    const running = poll.members.filter(({ status, report }) => (status ?? report) !== undefined);
    const urls = running.flatMap(({ member }) => member.clientUrls.slice(0, 1));
    const pages = (urls.length > 0 ? urls : this.#client.endpoints).map(async (url) => {
      const { status, body } = await this.#get(`${url}/fleet/status`);
      return status === 200 ? (JSON.parse(body) as FleetView) : undefined;
    });
    const results = await Promise.allSettled(pages);
    const isSilent = results.every(({ status }) => status === "rejected");
    this.#isFleetStale = isSilent && this.fleet !== undefined;
    if (isSilent) return;
    this.fleet = results
      .map((page) => (page.status === "fulfilled" ? page.value : undefined))
      .find((fleet) => Array.isArray(fleet?.hosts) && Array.isArray(fleet.events));
    if (this.fleet !== undefined) this.timeline.addFleet(this.fleet);
  }

  #get(url: string) {
    const signal = AbortSignal.any([this.#closed.signal]);
    const headers = isDetailsUrl(url) ? this.#client.credentialHeaders(url) : {};
    return httpGet(url, { tls: this.#tls, timeoutMs: MEMBER_TIMEOUT_MS, signal, headers });
  }

  /** The reader adds its errors to `failures`, and who responds at which URL to `responders`. */
  #reader(failures: unknown[], responders = new Map<string, bigint>()): ClusterReader {
    const record = (error: unknown): never => {
      failures.push(...(error instanceof AggregateError ? error.errors : [error]));
      throw error;
    };
    const client = this.#client;
    const options = { timeoutMs: MEMBER_TIMEOUT_MS, failFast: true };
    return {
      minor: ETCDCTL_MINOR,
      timeoutMs: MEMBER_TIMEOUT_MS,
      list: () => listByMajority(client, MEMBER_TIMEOUT_MS, QUORUM_MS).catch(record),
      get: async (url) => (await this.#get(url)).body,
      status: async (endpoint) => {
        const status = await client.at(endpoint).status(options).catch(record);
        responders.set(endpoint, status.header.memberId);
        return status;
      },
      alarms: async (endpoint) => {
        return (await client.maintenance.alarms("none", { ...options, endpoint })).alarms;
      },
    };
  }
}

function isAboutCredentials(error: unknown): boolean {
  return isDenied(error) || isRefusal(error, "UserEmpty") || isRefusal(error, "AuthFailed");
}
