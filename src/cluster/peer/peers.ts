/** The peer transport, compatible with etcd's rafthttp. */
import { PEER_FEATURES } from "#apply";
import { afterCallback } from "#base";
import { formatId } from "#datadir";
import { type Connection, sleep, type Timer } from "#io";
import type {
  LeaseAnswer,
  LostMember,
  PeerHandler,
  PeerHash,
  PeerMember,
  PeerMetrics,
  PeerNetwork,
  PeerRelease,
  PeerTraffic,
  PeerVersions,
  SnapshotSource,
} from "#peer-api";
import type { Message } from "#wire";
import { type Context, makeContext } from "./context.ts";
import { CLOSE_MS, PROBE_PERIOD_MS, REMOTES_MAX } from "./limits.ts";
import { Peer, type PeerEvents } from "./peer.ts";
import type { ForwardedRequests } from "./forwarded-requests.ts";
import { Router } from "./router.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import type { StreamWriter } from "./stream-writer.ts";
import type { PeerOptions, Peers } from "./types.ts";

/** How often `close` checks whether the queues have drained. */
const CLOSE_POLL_MS = 10;

export function openPeers(options: PeerOptions): Peers {
  const context = makeContext(options);
  const network = new Network(context);
  const router = new Router({
    context,
    snapshots: new SnapshotReceiver(context, (id) => network.peerOf(id)?.metrics),
    peerOf: (id) => network.peerOf(id),
    addRemote: (id, urls) => network.addRemote(id, urls),
  });
  return { network, handle: router.handle, metrics: () => network.metrics() };
}

class Network implements PeerNetwork {
  readonly #context: Context;
  readonly #events: PeerEvents;
  readonly #peers = new Map<bigint, Peer>();
  /** Senders that are not in the local membership, oldest first. */
  readonly #remotes = new Map<bigint, Peer>();
  readonly #timers: readonly Timer[];
  #scheduled: StreamWriter[] = [];
  readonly #flush = (): void => this.flush();
  #wasRemoved = false;
  #isClosed = false;

  constructor(context: Context) {
    this.#context = context;
    this.#events = {
      schedule: (writer) => this.#schedule(writer),
      onMessage: (from, message) => this.#onMessage(from, message),
      onRemoved: () => this.#onRemoved(),
      onDuplicate: () => this.#onDuplicate(),
    };
    const { clock, readTimeoutMs, timers } = context;
    this.#timers = [
      timers.every(readTimeoutMs / 3, () => {
        const nowMs = clock.monotonicMs();
        for (const peer of this.#peers.values()) peer.tick(nowMs);
      }),
      timers.every(context.electionTimeoutMs / 2, () => {
        for (const peer of this.#peers.values()) peer.checkDelivery();
      }),
      timers.every(PROBE_PERIOD_MS, () => {
        for (const peer of this.#peers.values()) peer.probe();
      }),
    ];
  }

  listen(handler: PeerHandler): void {
    this.#context.listen(handler);
  }

  peerOf(id: bigint): Peer | undefined {
    return this.#peers.get(id);
  }

  metrics(): (PeerMetrics & PeerTraffic)[] {
    return [...this.#peers.values()].map((peer) => peer.metrics);
  }

  add(id: bigint, urls: readonly string[]): void {
    if (this.#isClosed || id === this.#context.handler.id) return;
    const known = this.#peers.get(id);
    if (known !== undefined) return known.picker.update(urls);
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    this.#peers.set(id, new Peer(this.#context, this.#events, { id, urls, isRemote: false }));
  }

  update(id: bigint, urls: readonly string[]): void {
    this.#peers.get(id)?.picker.update(urls);
  }

  remove(id: bigint): void {
    this.#peers.get(id)?.stop();
    this.#peers.delete(id);
  }

  addRemote(id: bigint, urls: readonly string[]): void {
    const { handler } = this.#context;
    if (this.#isClosed || this.#peers.has(id) || id === handler.id || handler.isRemoved(id)) return;
    const known = this.#remotes.get(id);
    if (known !== undefined) return known.picker.update(urls);
    for (const [oldest, remote] of this.#remotes) {
      if (this.#remotes.size < REMOTES_MAX) break;
      remote.stop();
      this.#remotes.delete(oldest);
    }
    this.#remotes.set(id, new Peer(this.#context, this.#events, { id, urls, isRemote: true }));
  }

  send(message: Message): void {
    const peer = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
    if (peer !== undefined) return peer.send(message);
    if (this.#isClosed) return;
    this.#context.logger.debug("dropped a message to an unknown member", {
      "remote-peer-id": formatId(message.to),
    });
  }

  /**
   * Schedules a flush of `writer`. All scheduled writers are flushed together once the current
   * event-loop callback ends, so that the messages sent during the callback are batched.
   */
  #schedule(writer: StreamWriter): void {
    writer.isScheduled = true;
    if (this.#scheduled.push(writer) === 1) afterCallback(this.#flush);
  }

  flush(): void {
    const writers = this.#scheduled;
    if (writers.length === 0) return;
    this.#scheduled = [];
    for (const writer of writers) {
      writer.isScheduled = false;
      writer.flush();
    }
  }

  #onMessage(from: Peer, message: Message): void {
    if (this.#isClosed) return;
    const receipt = this.#context.handler.receive(message);
    if (receipt !== "taken") from.metrics.receivedFailures.add();
  }

  #onRemoved(): void {
    if (this.#wasRemoved || this.#isClosed) return;
    this.#wasRemoved = true;
    this.#context.handler.removedByPeers();
  }

  /**
   * Called when this process turns out to be a clone of a running member. Closes the transport
   * permanently, so that the clone cannot take over from the original.
   */
  #onDuplicate(): void {
    if (this.#isClosed) return;
    void this.close();
    this.#context.handler.duplicated();
  }

  sendSnapshot(message: Message, source: SnapshotSource): void {
    const peer = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
    if (peer !== undefined) return peer.sendSnapshot(message, source);
    source.close();
    this.#context.timers.soon(() => this.#context.handler.snapshotSent(message.to, true));
  }

  takesStores(id: bigint, isCompressed = false): boolean {
    const peer = this.#peers.get(id);
    return peer?.takesStores === true && (!isCompressed || peer.takesCompressedStores);
  }

  releaseOf(id: bigint): PeerRelease | undefined {
    const { handler, holdfastVersion: version, zone, isReplica } = this.#context;
    if (id !== handler.id) return this.#peers.get(id)?.release;
    return {
      version,
      features: PEER_FEATURES,
      ...(zone ? { zone } : {}),
      ...(isReplica === true && { isReplica }),
    };
  }

  isHoldfast(id: bigint): boolean {
    return this.#peers.get(id)?.isHoldfast ?? false;
  }

  connectedSinceMs(id: bigint): number | undefined {
    return this.#peers.get(id)?.activeSinceMs;
  }

  isLossy(id: bigint): boolean {
    return this.#peers.get(id)?.packetLoss.isLossy ?? false;
  }

  isDialledBy(id: bigint): boolean {
    return this.#peers.get(id)?.hasDialled ?? false;
  }

  roundTripMs(id: bigint): number | undefined {
    return this.#peers.get(id)?.metrics.baseRoundTripMs;
  }

  mayRespond(id: bigint): boolean {
    return this.#peers.get(id)?.mayRespond ?? false;
  }

  async versions(id: bigint): Promise<PeerVersions> {
    return this.#requestsTo(id).versions();
  }

  async keepAlive(id: bigint, leaseId: bigint): Promise<number> {
    return this.#requestsTo(id).keepAlive(leaseId);
  }

  async leaseTimes(id: bigint, leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer> {
    return this.#requestsTo(id).leaseTimes(leaseId, withKeys);
  }

  async promote(id: bigint, learnerId: bigint, token?: string): Promise<readonly PeerMember[]> {
    return this.#requestsTo(id).promote(learnerId, token);
  }

  async timeline(id: bigint): Promise<string | undefined> {
    return this.#requestsTo(id).timeline();
  }

  async replace(id: bigint, lost: LostMember): Promise<readonly PeerMember[]> {
    return this.#requestsTo(id).replace(lost);
  }

  async removalBlockers(id: bigint, member: PeerMember): Promise<readonly PeerMember[]> {
    return this.#requestsTo(id).removalBlockers(member);
  }

  async prepareRemoval(id: bigint): Promise<void> {
    return this.#requestsTo(id).prepareRemoval();
  }

  async hashKv(id: bigint, revision: number): Promise<PeerHash> {
    return this.#requestsTo(id).hashKv(revision);
  }

  async connectForCalls(id: bigint, accept: (connection: Connection) => void): Promise<boolean> {
    return this.#requestsTo(id).connectForCalls(id, accept);
  }

  #requestsTo(id: bigint): ForwardedRequests {
    const peer = this.#peers.get(id);
    if (peer === undefined) throw new Error(`member ${formatId(id)} is not known`);
    return peer.requests;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
    this.flush();
    const peers = [...this.#peers.values(), ...this.#remotes.values()];
    for (const peer of peers) peer.end();
    const { clock, http, timers } = this.#context;
    const untilMs = clock.monotonicMs() + CLOSE_MS;
    while (peers.some((peer) => peer.bufferedBytes > 0) && clock.monotonicMs() < untilMs) {
      await sleep(timers, CLOSE_POLL_MS);
    }
    for (const peer of peers) peer.stop();
    // From now on, incoming dials are rejected as coming from an unknown member.
    this.#peers.clear();
    this.#remotes.clear();
    http.close();
  }
}
