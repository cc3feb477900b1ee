/**
 * Picks an endpoint for each call, round-robin over the connected endpoints. Endpoints that failed
 * recently are used last. If some endpoints are far away, only the nearest healthy ones are used.
 * Calls wait here while no endpoint is connected.
 */
import { Code } from "#errors";
import type { Clock } from "#io";
import { ClusterCheck } from "./cluster-check.ts";
import { ClientError, closing } from "./error.ts";
import { EXTRA_ENDPOINTS_MAX, SUSPECT_MS, WAITING_CALLS_MAX } from "./limits.ts";
import { Link, type LinkEvents, type LinkOptions } from "./link.ts";
import { Proximity } from "./proximity.ts";

/** A call that waits for a connection. */
export interface Waiter {
  /** If set, the call is pinned to this endpoint, which need not be a configured one. */
  readonly endpoint: string | undefined;
  /** Whether the call fails as soon as every endpoint that it may use has failed to connect. */
  readonly failFast: boolean;
  /** At most one of `connected` and `failed` is called for each wait. */
  connected(link: Link): void;
  failed(error: ClientError): void;
}

export class Balancer implements LinkEvents {
  readonly clusters = new ClusterCheck(() => this.#links);
  readonly #proximity: Proximity;
  readonly #options: LinkOptions;
  readonly #prefersNearest: boolean;
  readonly #clock: Clock;
  #links: Link[];
  /**
   * Links to endpoints that a call asked for but that are not in the client's endpoint list. The
   * least recently used comes first.
   */
  readonly #extra = new Map<string, Link>();
  /** Links removed by `setEndpoints` that still have calls in flight. */
  #retired: Link[] = [];
  readonly #waiters = new Set<Waiter>();
  readonly #backingOff = new Set<Waiter>();
  #nextIndex: number;
  /** The round-robin position among the nearest links. `#nextIndex` is the position among all. */
  #nearTurn: number;
  #isStarted = false;
  isClosed = false;

  constructor(
    endpoints: readonly string[],
    options: LinkOptions,
    turn: number,
    prefersNearest: boolean,
  ) {
    this.#proximity = new Proximity(options.clock, options.timers);
    this.#options = options;
    this.#prefersNearest = prefersNearest;
    this.#nearTurn = turn;
    this.#clock = options.clock;
    this.#nextIndex = turn;
    this.#links = endpoints.map((endpoint) => new Link(endpoint, options, this));
  }

  get endpoints(): readonly string[] {
    return this.#links.map(({ endpoint }) => endpoint);
  }

  get size(): number {
    return this.#links.length;
  }

  /**
   * Replaces the endpoint list. Endpoints that remain keep their connections. Removed endpoints
   * finish their unary calls and then close; watches and lease renewals resume on another endpoint.
   */
  setEndpoints(endpoints: readonly string[]): void {
    const kept = new Map(this.#links.map((link) => [link.endpoint, link]));
    this.#links = endpoints.map((endpoint) => {
      const link = kept.get(endpoint) ?? new Link(endpoint, this.#options, this);
      kept.delete(endpoint);
      return link;
    });
    for (const link of kept.values()) link.retire();
    this.#retired = [...this.#retired, ...kept.values()].filter(({ isClosed }) => !isClosed);
    if (this.#isStarted) this.#connectAll();
    // A pinned call keeps waiting even if its endpoint was removed.
    for (const { endpoint } of this.#waiters) {
      if (endpoint !== undefined) this.linkOf(endpoint).wake();
    }
  }

  /** Returns the link to `endpoint`, and creates an extra one if it is not configured. */
  linkOf(endpoint: string): Link {
    const own = this.#links.find((link) => link.endpoint === endpoint);
    if (own !== undefined) return own;
    const extra = this.#extra.get(endpoint) ?? new Link(endpoint, this.#options, this);
    this.#extra.delete(endpoint);
    this.#extra.set(endpoint, extra);
    if (this.#extra.size > EXTRA_ENDPOINTS_MAX) this.#closeOldest();
    return extra;
  }

  #closeOldest(): void {
    const [oldest] = this.#extra.values();
    if (oldest === undefined) return;
    const { endpoint } = oldest;
    this.#extra.delete(endpoint);
    oldest.close();
    for (const waiter of this.#waiters) {
      if (waiter.endpoint !== endpoint) continue;
      this.#waiters.delete(waiter);
      const text = "too many endpoints are addressed directly";
      const more = { endpoint, isUnprocessed: true };
      waiter.failed(new ClientError(Code.RESOURCE_EXHAUSTED, text, more));
    }
  }

  /**
   * Picks a connected link for a call: the link to `endpoint` if given, otherwise the next link in
   * turn. Returns undefined if no such link is connected.
   *
   * A stream cannot move once it is open, so streams avoid an endpoint as soon as it seems far
   * away, even with few latency samples.
   */
  pick(endpoint?: string, prefersNearest = true, isStream = false): Link | undefined {
    if (endpoint !== undefined) {
      const named = this.linkOf(endpoint);
      return named.client === undefined ? undefined : named;
    }
    if (!this.#isStarted) this.#connectAll();
    const nowMs = this.#clock.monotonicMs();
    const { hasFarEndpoint, mayHaveFarEndpoint } = this.#proximity;
    if (prefersNearest && (isStream ? mayHaveFarEndpoint : hasFarEndpoint)) {
      const nearest = this.#proximity.nearest(nowMs).filter((one) => !this.clusters.isStray(one));
      this.#nearTurn += 1;
      if (nearest.length > 0) return nearest[this.#nearTurn % nearest.length];
    }
    const count = this.#links.length;
    let second = -1;
    for (let step = 0; step < count; step += 1) {
      const at = (this.#nextIndex + step) % count;
      const link = this.#links[at] as Link;
      if (link.client === undefined || this.clusters.isStray(link)) continue;
      if (!link.isSuspect(nowMs)) {
        this.#nextIndex = at + 1;
        return link;
      }
      // Remember a fallback in case every link has failed recently. Prefer a member that refused a
      // call over a silent member, which would leave the call unanswered.
      if (second < 0 || this.#links[second]?.client?.isLate === true) second = at;
    }
    if (second < 0) return undefined;
    this.#nextIndex = second + 1;
    return this.#links[second];
  }

  /** Connects to all endpoints. This is deferred until a call may use any endpoint. */
  #connectAll(): void {
    this.#isStarted = true;
    for (const link of this.#links) link.wake();
    if (this.#prefersNearest && !this.isClosed) this.#proximity.setLinks(this.#links);
  }

  /** Prefers other endpoints for SUSPECT_MS, because this member could not serve a call. */
  suspect(link: Link): void {
    link.suspectUntilMs = this.#clock.monotonicMs() + SUSPECT_MS;
    this.#proximity.suspect(link);
  }

  /** Whether a link other than `link` is connected or connecting, and has not failed recently. */
  hasAlternativeTo(link: Link, nowMs: number): boolean {
    for (const other of this.#links) {
      if (other !== link && other.failure === "" && !other.isSuspect(nowMs)) return true;
    }
    return false;
  }

  hasReadyAlternativeTo(link: Link): boolean {
    return this.#links.some((other) => other !== link && other.client?.isLate === false);
  }

  /** Queues a call until an endpoint connects. The call may be failed before this returns. */
  wait(waiter: Waiter): void {
    if (this.isClosed) return waiter.failed(closing());
    if (this.#waiters.size >= WAITING_CALLS_MAX) {
      const text = "too many calls are waiting for a connection";
      return waiter.failed(new ClientError(Code.RESOURCE_EXHAUSTED, text, { isUnprocessed: true }));
    }
    this.#waiters.add(waiter);
    for (const link of this.#candidates(waiter)) link.wake();
    if (waiter.failFast) this.#failIfUnreachable(waiter);
  }

  /** Registers a call that is backing off or queued, so that `close` can fail it at once. */
  waitToRetry(waiter: Waiter): void {
    this.#backingOff.add(waiter);
  }

  stopWaiting(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#backingOff.delete(waiter);
  }

  #candidates(waiter: Waiter): readonly Link[] {
    return waiter.endpoint === undefined ? this.#links : [this.linkOf(waiter.endpoint)];
  }

  /** The connection errors of the waiter's endpoints; "" unless all of them have failed. */
  failureOf(waiter: Waiter): string {
    const links = this.#candidates(waiter);
    if (links.some((link) => link.failure === "")) return "";
    const named = ({ endpoint, failure }: Link): string =>
      failure.includes(endpoint) ? failure : `${endpoint}: ${failure}`;
    return links.map(named).join("; ");
  }

  /** The codes of the errors in `failureOf`. */
  failureCodesOf(waiter: Waiter): string[] {
    if (this.failureOf(waiter) === "") return [];
    return this.#candidates(waiter).flatMap(({ failureCode }) => failureCode ?? []);
  }

  #failIfUnreachable(waiter: Waiter): void {
    const detail = this.failureOf(waiter);
    if (detail === "" || !this.#waiters.delete(waiter)) return;
    const { endpoint } = waiter;
    const connectionCodes = this.failureCodesOf(waiter);
    const more = { detail, connectionCodes, isUnprocessed: true, ...(endpoint && { endpoint }) };
    waiter.failed(new ClientError(Code.UNAVAILABLE, `connection error: desc = "${detail}"`, more));
  }

  linkReady(link: Link): void {
    this.#proximity.connected(link);
    // An endpoint that is not configured may belong to another cluster, so give its link only to
    // calls that are pinned to it.
    const isOwn = this.#links.includes(link);
    for (const waiter of this.#waiters) {
      if (waiter.endpoint === undefined ? !isOwn : waiter.endpoint !== link.endpoint) continue;
      this.#waiters.delete(waiter);
      // Pick again, because other endpoints may have connected in the meantime.
      waiter.connected(this.pick(waiter.endpoint) ?? link);
    }
  }

  linkFailed(): void {
    for (const waiter of this.#waiters) if (waiter.failFast) this.#failIfUnreachable(waiter);
  }

  close(): void {
    this.isClosed = true;
    this.#proximity.setLinks([]);
    const links = [...this.#links, ...this.#extra.values(), ...this.#retired];
    for (const link of links) link.close();
    const waiters = [...this.#waiters, ...this.#backingOff];
    this.#waiters.clear();
    this.#backingOff.clear();
    for (const waiter of waiters) waiter.failed(closing());
  }
}
