/**
 * A seeded, in-process peer network (peer-api) on simulated time, with delay, loss, duplication,
 * reordering, one-way and two-way cuts, and dead members.
 * Every pair of hosts has one link per direction. Messages are encoded when sent and decoded on
 * arrival, so members share no objects. Links are keyed by host, so they outlive crashes. Snapshots
 * are sent in chunks and can break anywhere; the sender then resumes a few times.
 */
import { PEER_FEATURES } from "#apply";
import type { Prng } from "#base";
import type { Connection, Digests } from "#io";
import type { PeerHandler, PeerNetwork, PeerRelease, SnapshotSource } from "#peer-api";
import { decodeRaftMessage, encodeRaftMessage, marshal, type Message, MessageType } from "#wire";
import type { ManualTime } from "./manual-time.ts";
import {
  type Endpoint,
  type LinkConditions,
  type NetworkFabric,
  type NetworkFate,
  type NumberedMessage,
  type OpenEndpointOptions,
  SimulatedLink,
} from "./network-fabric.ts";
import { connectForCalls } from "./simulated-connection.ts";
import { askPeer, callerOf } from "./simulated-request.ts";
import { sendSimulatedSnapshot } from "./simulated-snapshot.ts";

export const QUIET_LINK: LinkConditions = {
  delayMinMs: 0.1,
  delayMaxMs: 0.3,
  lossRate: 0,
  duplicateRate: 0,
  reorderRate: 0,
  snapshotBreakRate: 0,
};

export interface NetworkEvent {
  readonly fate: NetworkFate;
  readonly from: string;
  readonly to: string;
  readonly message: Message;
  /** The message's sequence number. A duplicate arrives with the same number. */
  readonly number: number;
}

export interface SimulatedNetworkOptions {
  readonly time: ManualTime;
  readonly prng: Prng;
  readonly digests: Digests;
  readonly link?: Partial<LinkConditions>;
  /** The round-trip time between the sites of two hosts. If absent, there is only one site. */
  readonly roundTripMs?: (from: string, to: string) => number;
  readonly observe?: (event: NetworkEvent) => void;
}

/** Most messages in flight in one direction. Further ones are dropped. */
const IN_FLIGHT_MAX = 4_096;
/** How long a member takes to notice a cut link or a dead peer. */
const NOTICE_MS = 5;
const FORWARD_TIMEOUT_MS = 1_000;
/** The way between two sites takes up to this share longer. */
const DISTANCE_JITTER = 0.1;

/** A request in progress between two hosts. It fails if the link is cut or a process ends. */
export interface OpenExchange {
  readonly hosts: readonly [string, string];
  fail(error: Error): void;
}

/** A message on its way. */
interface InFlight {
  readonly to: bigint;
  readonly urls: readonly string[];
  readonly bytes: Buffer;
  readonly number: number;
}

export class SimulatedNetwork implements NetworkFabric {
  readonly resets = new Map<string, () => boolean>();
  readonly time: ManualTime;
  readonly prng: Prng;
  readonly digests: Digests;
  readonly roundTripMs: SimulatedNetworkOptions["roundTripMs"];
  readonly #link: LinkConditions;
  readonly #observe: ((event: NetworkEvent) => void) | undefined;
  readonly #links = new Map<string, SimulatedLink>();
  readonly #endpoints = new Set<Endpoint>();
  readonly #exchanges = new Set<OpenExchange>();
  /** The members that have run with --replica. */
  readonly replicas = new Set<bigint>();
  #sent = 0;
  /** Counts of the faults that affected messages and snapshots. */
  readonly counts = { lostByRate: 0, lostByCut: 0, doubled: 0, overtaken: 0, broken: 0 };
  #snapshotBreakAtByte: number | undefined;

  constructor(options: SimulatedNetworkOptions) {
    this.time = options.time;
    this.prng = options.prng;
    this.digests = options.digests;
    this.roundTripMs = options.roundTripMs;
    this.#link = { ...QUIET_LINK, ...options.link };
    this.#observe = options.observe;
  }

  /** A member's network. Its endpoint listens until its process ends or `close` is called. */
  open(options: OpenEndpointOptions): PeerNetwork {
    return new EndpointNetwork(this, (handler) => {
      const endpoint: Endpoint = {
        ...options,
        handler,
        openedMs: this.time.monotonicMs(),
        peers: new Map(),
        remotes: new Map(),
        isListening: true,
      };
      this.#endpoints.add(endpoint);
      if (options.isReplica === true) this.replicas.add(handler.id);
      options.process.onEnd(() => this.#end(endpoint));
      return endpoint;
    });
  }

  /* Links */

  /** The one-way link between two hosts, created on first use. */
  link(from: string, to: string): SimulatedLink {
    const name = `${from}>${to}`;
    let link = this.#links.get(name);
    if (link === undefined) {
      link = new SimulatedLink(from, to, this.#link, this.time.monotonicMs());
      link.distanceMs = (this.roundTripMs?.(from, to) ?? 0) / 2;
      this.#links.set(name, link);
    }
    return link;
  }

  /** Changes the conditions of both directions between two hosts. */
  setConditions(one: string, other: string, conditions: Partial<LinkConditions>): void {
    for (const link of [this.link(one, other), this.link(other, one)]) {
      link.conditions = { ...link.conditions, ...conditions };
    }
  }

  /** Nothing gets from one host to the other; the way back stays as it is. */
  cutOneWay(from: string, to: string): void {
    this.#setCut(this.link(from, to), true);
  }

  cut(one: string, other: string): void {
    this.cutOneWay(one, other);
    this.cutOneWay(other, one);
  }

  /** Cuts all links between different groups. A host in no group still reaches everyone. */
  partition(groups: readonly (readonly string[])[]): void {
    for (const [at, group] of groups.entries()) {
      for (const other of groups.slice(at + 1).flat()) {
        for (const host of group) this.cut(host, other);
      }
    }
  }

  /** Restores one direction of a link. */
  restoreOneWay(from: string, to: string): void {
    this.#setCut(this.link(from, to), false);
  }

  /** Restores the initial conditions of both directions between two hosts. */
  resetConditions(one: string, other: string): void {
    this.setConditions(one, other, this.#link);
  }

  /** Restores all links and their initial conditions. */
  heal(): void {
    for (const link of this.#links.values()) {
      this.#setCut(link, false);
      link.conditions = this.#link;
    }
  }

  #setCut(link: SimulatedLink, isCut: boolean): void {
    if (link.isCut === isCut) return;
    link.isCut = isCut;
    link.changedMs = this.time.monotonicMs();
    if (isCut) this.#breakExchanges(link.from, link.to);
  }

  /** Breaks the next snapshot transfer once this many bytes have arrived. */
  breakNextSnapshot(atByte: number): void {
    this.#snapshotBreakAtByte = atByte;
  }

  /** Whether a snapshot transfer breaks at this offset. Called before each chunk. */
  breaksSnapshot(link: SimulatedLink, atByte: number): boolean {
    if (this.#snapshotBreakAtByte !== undefined && atByte >= this.#snapshotBreakAtByte) {
      this.#snapshotBreakAtByte = undefined;
      this.counts.broken += 1;
      return true;
    }
    const rate = link.conditions.snapshotBreakRate;
    const isBroken = rate > 0 && this.prng.chance(rate);
    if (isBroken) this.counts.broken += 1;
    return isBroken;
  }

  /** A random one-way delay for the link. */
  delayMs(link: SimulatedLink): number {
    const { delayMinMs, delayMaxMs } = link.conditions;
    const spreadMs = delayMaxMs - delayMinMs + DISTANCE_JITTER * link.distanceMs;
    return link.distanceMs + delayMinMs + (this.prng.uint32() / 0x1_0000_0000) * spreadMs;
  }

  /* Endpoints */

  /** The endpoint that currently listens on one of the URLs. */
  listener(urls: readonly string[]): Endpoint | undefined {
    for (const endpoint of this.#endpoints) {
      if (endpoint.isListening && endpoint.urls.some((url) => urls.includes(url))) return endpoint;
    }
    return undefined;
  }

  #end(endpoint: Endpoint): void {
    if (!this.#endpoints.delete(endpoint)) return;
    endpoint.isListening = false;
    this.#breakExchanges(endpoint.host, undefined);
  }

  /** Notifies all connected peers that the process is gone while its host is still up. */
  announceGone(endpoint: Endpoint): void {
    for (const other of this.#endpoints) {
      if (other === endpoint || !other.peers.has(endpoint.handler.id)) continue;
      if (this.isCut(other.host, endpoint.host)) continue;
      const back = this.link(endpoint.host, other.host);
      other.process.after(this.delayMs(back), () => {
        if (other.isListening) other.handler.processGone(endpoint.handler.id);
      });
    }
  }

  /** The host's currently open endpoint, if any. */
  endpointOf(host: string): Endpoint | undefined {
    for (const endpoint of this.#endpoints) if (endpoint.host === host) return endpoint;
    return undefined;
  }

  close(endpoint: Endpoint): void {
    this.#end(endpoint);
  }

  /* Messages */

  send(from: Endpoint, message: Message): void {
    const urls = from.peers.get(message.to) ?? from.remotes.get(message.to);
    if (!from.isListening || urls === undefined) return;
    const to = this.hostOf(urls);
    const number = this.nextNumber();
    this.tell("sent", from.host, to, { number, message });
    const link = this.link(from.host, to);
    const bytes = marshal(encodeRaftMessage, message);
    const isLost = this.#happens(link.conditions.lossRate);
    if (link.isCut || isLost || link.inFlight >= IN_FLIGHT_MAX) {
      this.tell("lost", from.host, to, { number, message });
      if (link.isCut) this.counts.lostByCut += 1;
      else if (isLost) this.counts.lostByRate += 1;
      if (link.isCut || this.prng.chance(0.5)) this.#tellUnreachable(from, message.to);
      return;
    }
    this.#carry(from, link, { to: message.to, urls, bytes, number });
    // Raft tolerates duplicates of everything but proposals, which real streams never duplicate.
    const isDoubled = this.#happens(link.conditions.duplicateRate);
    if (isDoubled && message.type !== MessageType.PROP && message.type !== MessageType.BOUND_PROP) {
      this.counts.doubled += 1;
      this.#carry(from, link, { to: message.to, urls, bytes: Buffer.from(bytes), number });
    }
  }

  #happens(rate: number): boolean {
    return rate > 0 && this.prng.chance(rate);
  }

  /** The next message sequence number. */
  nextNumber(): number {
    this.#sent += 1;
    return this.#sent;
  }

  /** The host that listens on `urls`, or the first URL if there is none. */
  hostOf(urls: readonly string[]): string {
    return this.listener(urls)?.host ?? urls[0] ?? "nowhere";
  }

  #carry(from: Endpoint, link: SimulatedLink, inFlight: InFlight): void {
    const nowMs = this.time.monotonicMs();
    let arrivalMs = nowMs + this.delayMs(link);
    if (!this.#happens(link.conditions.reorderRate)) {
      arrivalMs = Math.max(arrivalMs, link.lastArrivalMs);
      link.lastArrivalMs = arrivalMs;
    } else if (arrivalMs < link.lastArrivalMs) {
      this.counts.overtaken += 1;
    }
    link.inFlight += 1;
    this.time.after(arrivalMs - nowMs, () => {
      link.inFlight -= 1;
      const message = decodeRaftMessage(inFlight.bytes);
      const { number } = inFlight;
      const target = this.listener(inFlight.urls);
      if (link.isCut || target === undefined) {
        this.tell("lost", link.from, link.to, { number, message });
        if (link.isCut) this.counts.lostByCut += 1;
        return this.#tellUnreachable(from, inFlight.to);
      }
      target.process.enter(() => this.#deliver(from, target, { number, message }));
    });
  }

  #deliver(from: Endpoint, target: Endpoint, what: NumberedMessage): void {
    const { message } = what;
    if (!target.isListening) return this.tell("lost", from.host, target.host, what);
    // Ask the receiver to admit the sender only if it is not a known peer, whose stream is open.
    const isRefused = !target.peers.has(from.handler.id) && !target.handler.admits(callerOf(from));
    const isClone = this.#isClone(from, target);
    const isOther = isRefused || isClone || target.handler.clusterId !== from.handler.clusterId;
    if (!isOther) target.remotes.set(from.handler.id, from.urls);
    const receipt = isOther ? "notForMe" : target.handler.receive(message);
    if (receipt === "taken") return this.tell("delivered", from.host, target.host, what);
    this.tell("refused", from.host, target.host, what);
    const back = this.link(target.host, from.host);
    from.process.after(this.delayMs(back), () => {
      if (!from.isListening || back.isCut) return;
      if (isClone) {
        this.#end(from);
        from.handler.duplicated();
      } else if (receipt === "senderRemoved") from.handler.removedByPeers();
      else from.handler.unreachable(message.to);
    });
  }

  /** Whether `target` finds another process at the sender's peer URL, as process-check.ts does. */
  #isClone(from: Endpoint, target: Endpoint): boolean {
    const { handler } = from;
    const listed = this.listener(target.peers.get(handler.id) ?? []);
    if (listed === undefined || listed.host === from.host) return false;
    const { id, incarnation } = listed.handler;
    return (
      id === handler.id &&
      incarnation === handler.incarnation &&
      !this.isCut(target.host, listed.host)
    );
  }

  #tellUnreachable(from: Endpoint, id: bigint): void {
    from.process.after(NOTICE_MS, () => {
      if (from.isListening) from.handler.unreachable(id);
    });
  }

  /** Reports an event to the `observe` callback. */
  tell(fate: NetworkFate, from: string, to: string, { number, message }: NumberedMessage): void {
    this.#observe?.({ fate, from, to, message, number });
  }

  /* Exchanges */

  /** Runs `run`, and rejects if the two endpoints are disconnected before it finishes. */
  async exchange<T>(from: Endpoint, to: Endpoint, run: () => Promise<T>): Promise<T> {
    let exchange: OpenExchange | undefined;
    const broken = new Promise<never>((_, reject) => {
      exchange = {
        hosts: [from.host, to.host],
        fail: (error) => this.time.after(NOTICE_MS, () => reject(error)),
      };
    });
    broken.catch(() => undefined);
    this.#exchanges.add(exchange as OpenExchange);
    try {
      const isOpen = from.isListening && to.isListening && !this.isCut(from.host, to.host);
      if (!isOpen) throw new Error(`${from.host} and ${to.host} are not connected`);
      return await Promise.race([run(), broken]);
    } finally {
      this.#exchanges.delete(exchange as OpenExchange);
    }
  }

  /** Whether either direction is cut. */
  isCut(one: string, other: string): boolean {
    return this.link(one, other).isCut || this.link(other, one).isCut;
  }

  #breakExchanges(one: string, other: string | undefined): void {
    for (const exchange of this.#exchanges) {
      const { hosts } = exchange;
      if (!hosts.includes(one) || (other !== undefined && !hosts.includes(other))) continue;
      this.#exchanges.delete(exchange);
      exchange.fail(new Error(`the connection of ${hosts[0]} and ${hosts[1]} broke`));
    }
  }

  /** Waits on the network's time, which passes even while processes are paused. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.time.after(ms, resolve));
  }

  get forwardTimeoutMs(): number {
    return FORWARD_TIMEOUT_MS;
  }

  /** When the current connection to `urls` was established, or undefined if there is none. */
  connectedSinceMs(from: Endpoint, urls: readonly string[]): number | undefined {
    const target = this.listener(urls);
    if (target === undefined) return undefined;
    const to = this.link(from.host, target.host);
    const back = this.link(target.host, from.host);
    if (this.isCut(from.host, target.host)) return undefined;
    return Math.max(to.changedMs, back.changedMs, from.openedMs, target.openedMs);
  }
}

/** The network as one member sees it. */
export class EndpointNetwork implements PeerNetwork {
  readonly #network: SimulatedNetwork;
  /** Set by `listen`. */
  #endpoint!: Endpoint;
  /** The replicas that this process has been connected to. */
  readonly #announced = new Set<bigint>();
  readonly listen: PeerNetwork["listen"];
  readonly versions: PeerNetwork["versions"];
  readonly keepAlive: PeerNetwork["keepAlive"];
  readonly leaseTimes: PeerNetwork["leaseTimes"];
  readonly promote: PeerNetwork["promote"];
  readonly hashKv: PeerNetwork["hashKv"];
  readonly removalBlockers: PeerNetwork["removalBlockers"];
  readonly prepareRemoval: PeerNetwork["prepareRemoval"];
  readonly timeline: NonNullable<PeerNetwork["timeline"]>;
  readonly replace: NonNullable<PeerNetwork["replace"]>;

  constructor(network: SimulatedNetwork, open: (handler: PeerHandler) => Endpoint) {
    this.#network = network;
    this.listen = (handler) => void (this.#endpoint = open(handler));
    const ask = <T>(id: bigint, request: (handler: PeerHandler) => T | Promise<T>) =>
      askPeer(network, this.#endpoint, id, request);
    this.versions = (id) => ask(id, (peer) => peer.versions());
    this.keepAlive = (id, leaseId) => ask(id, (peer) => peer.renewForPeer(leaseId));
    this.leaseTimes = (id, leaseId, withKeys) =>
      ask(id, (peer) => peer.leaseTimesForPeer(leaseId, withKeys));
    this.promote = (id, learnerId) => ask(id, (peer) => peer.promoteForPeer(learnerId));
    this.hashKv = (id, revision) => ask(id, (peer) => peer.hashKvForPeer(revision));
    this.removalBlockers = (id, member) => ask(id, (peer) => peer.blockersForPeer(member.id));
    this.prepareRemoval = (id) => ask(id, (peer) => peer.prepareRemoval());
    this.timeline = (id) => ask(id, (peer) => peer.timeline?.());
    this.replace = (id, lost) =>
      ask(id, (peer) => peer.replaceForPeer(lost, this.#endpoint.handler.id));
  }

  connectForCalls(id: bigint, accept: (connection: Connection) => void): Promise<boolean> {
    return connectForCalls(this.#network, this.#endpoint, id, accept);
  }

  add(id: bigint, urls: readonly string[]): void {
    this.#endpoint.peers.set(id, [...urls]);
  }

  update(id: bigint, urls: readonly string[]): void {
    this.#endpoint.peers.set(id, [...urls]);
  }

  remove(id: bigint): void {
    this.#endpoint.peers.delete(id);
    this.#endpoint.remotes.delete(id);
  }

  /** Nothing to do: the simulation does not batch messages. */
  flush(): void {}

  send(message: Message): void {
    this.#network.send(this.#endpoint, message);
  }

  sendSnapshot(message: Message, source: SnapshotSource): void {
    sendSimulatedSnapshot(this.#network, this.#endpoint, message, source);
  }

  releaseOf(id: bigint): PeerRelease | undefined {
    const isSelf = id === this.#endpoint.handler.id;
    if (!isSelf && !this.isHoldfast(id)) return undefined;
    const release = { version: "simulated", features: PEER_FEATURES };
    if (!this.#network.replicas.has(id)) return release;
    if (isSelf || this.connectedSinceMs(id) !== undefined) this.#announced.add(id);
    return this.#announced.has(id) ? { ...release, isReplica: true } : undefined;
  }

  isHoldfast(id: bigint): boolean {
    return this.#endpoint.peers.has(id);
  }

  connectedSinceMs(id: bigint): number | undefined {
    const urls = this.#endpoint.peers.get(id);
    return urls === undefined ? undefined : this.#network.connectedSinceMs(this.#endpoint, urls);
  }

  /** Known at once, but only if there are sites. */
  roundTripMs(id: bigint): number | undefined {
    const network = this.#network;
    if (network.roundTripMs === undefined || this.connectedSinceMs(id) === undefined) return;
    const { host, peers } = this.#endpoint;
    return network.roundTripMs(host, network.hostOf(peers.get(id) ?? []));
  }

  mayRespond(id: bigint): boolean {
    return this.roundTripMs(id) !== undefined;
  }

  async close(): Promise<void> {
    this.#network.close(this.#endpoint);
  }
}
