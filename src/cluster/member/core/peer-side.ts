/** Handles requests from peers (peer-api) by routing each to the component that serves it. */
import { EtcdError, errors } from "#errors";
import type { Connection } from "#io";
import { abridged } from "#lineage";
import type {
  ClusterOrigin,
  LeaseAnswer,
  LostMember,
  PeerCaller,
  PeerHandler,
  PeerHash,
  PeerMember,
  PeerReport,
  PeerVersions,
  Receipt,
  SnapshotArrival,
  SnapshotFormat,
} from "#peer-api";
import { replacedIds } from "#alarm";
import { type Message, MessageType } from "#wire";
import type { Core } from "./core.ts";
import type { LeasePort } from "./feature.ts";
import { Replacements } from "./repair/replacements.ts";
import type { ReadyLoop } from "./replication/ready-loop.ts";
import type { CurrentState } from "./store/state-ref.ts";
import type { MembershipChange } from "./common/types.ts";
import { promised } from "./common/waiter.ts";
import { callerWritesText } from "./repair/fork-monitor.ts";

/** Limit on the spans of this member's lineage in a peer report. */
const REPORT_SPANS_MAX = 32;

export class PeerSide implements PeerHandler {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly #core: Core;
  readonly #loop: ReadyLoop;
  readonly #leases: LeasePort;
  readonly #replacements: Replacements;

  constructor(core: Core, loop: ReadyLoop, leases: LeasePort) {
    this.id = core.id;
    this.clusterId = core.clusterId;
    this.#core = core;
    this.#loop = loop;
    this.#leases = leases;
    const { detector, filter } = core.repair;
    this.#replacements = new Replacements({
      ...core,
      changes: core.cluster.changes,
      detector,
      filter,
    });
  }

  get incarnation(): string | undefined {
    return this.#core.incarnation();
  }

  get origin(): ClusterOrigin | undefined {
    return this.#core.origin();
  }

  get lineage(): string {
    return callerWritesText(this.#core.writes);
  }

  timeline(): string {
    return JSON.stringify(this.#core.repair.timeline());
  }

  admits(caller: PeerCaller): boolean {
    return this.#core.repair.admits(caller);
  }

  report(): PeerReport {
    const { id, clusterId, incarnation, origin } = this;
    const { tokenId, keptMinorVersion } = this.#core.owner;
    const { leader, isLeader } = this.#core.raft;
    const { store, alarmSet, machine } = this.#core.state.current;
    const tokenIds = machine.stored.tokenId.text?.split(",") ?? [];
    return {
      id,
      clusterId,
      incarnation,
      leader,
      isLeader,
      isHoldfast: true,
      members: this.members(),
      data: { keys: store.keyCount, revision: store.currentRevision },
      replacing: replacedIds(alarmSet.list()),
      origin,
      holdsData: machine.holdsData,
      // Add this member's cluster token hash, which it cannot publish while there is no leader.
      tokenIds: [...new Set([...tokenIds, ...(tokenId ? [tokenId] : [])])],
      keptMinorVersion,
      parent: this.#core.parent(),
      lineage: JSON.stringify(abridged(this.#core.writes.applied, REPORT_SPANS_MAX)),
    };
  }

  receive(message: Message): Receipt {
    // Check the sender's cluster incarnation before checking whether it was removed. In another
    // incarnation, the same ID belongs to a different member.
    if (!this.#core.repair.filter.takes(message)) return "taken";
    if (this.isRemoved(message.from)) return "senderRemoved";
    if (!this.#core.repair.forks.takes(message)) return "taken";
    // Refuse a snapshot message on this path, which carries no snapshot data. Raft would otherwise
    // restore a state that never arrived.
    if (message.type === MessageType.SNAP) return "notForMe";
    const isRenewal = message.type === MessageType.RENEW || message.type === MessageType.RENEW_RESP;
    if (!isRenewal || message.to !== this.id) return this.#loop.receive(message);
    this.#leases.receive(message);
    return "taken";
  }

  isAbandoned(data: Buffer): boolean {
    return this.#core.driver.proposals.isAbandoned(data, this.#core.clock.monotonicMs());
  }

  receiveSnapshot(arrival: SnapshotArrival): Promise<void> {
    if (!this.#core.repair.filter.takes(arrival.message)) {
      return Promise.reject(new Error("the snapshot belongs to another incarnation"));
    }
    if (!this.#core.repair.forks.takes(arrival.message)) {
      return Promise.reject(new Error("the snapshot lacks writes that this member has committed"));
    }
    return this.#core.snapshots.receive(arrival, this.#loop);
  }

  snapshotOffset(
    from: bigint,
    index: number,
    term: number,
    format?: SnapshotFormat,
  ): Promise<number> {
    return this.#core.snapshots.offset({ from, index, term, ...(format && { format }) });
  }

  isRemoved(id: bigint): boolean {
    return this.#core.state.current.machine.isRemovedMember(id);
  }

  members(): readonly PeerMember[] {
    const { state, replicas } = this.#core;
    const members = state.current.machine.members();
    return members.map((row) => (replicas.has(row.id) ? { ...row, isReplica: true } : row));
  }

  versions(): PeerVersions {
    const { state, serverVersion } = this.#core;
    const cluster = state.current.machine.clusterVersion ?? "not_decided";
    return { server: serverVersion, cluster };
  }

  renewForPeer(leaseId: bigint): Promise<number> {
    return promised((waiter) => {
      if (!this.#leases.renewHere(leaseId, waiter)) {
        waiter.refused(errors.NotPrimaryLessor);
      }
    });
  }

  leaseTimesForPeer(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer> {
    return promised((waiter) => {
      if (!this.#leases.timesHere(leaseId, withKeys, waiter)) {
        waiter.refused(errors.NotPrimaryLessor);
      }
    });
  }

  async promoteForPeer(learnerId: bigint): Promise<readonly PeerMember[]> {
    const { raft, cluster } = this.#core;
    if (!raft.isLeader) throw errors.NotLeader;
    const change = await promised<MembershipChange>((waiter) => cluster.promote(learnerId, waiter));
    return change.members;
  }

  hashKvForPeer(revision: number): Promise<PeerHash> {
    return hashForPeer(this.#core, revision);
  }

  replaceForPeer(lost: LostMember, from: bigint): Promise<readonly PeerMember[]> {
    return this.#replacements.replaceOrForward(lost, from);
  }

  blockersForPeer(id: bigint): Promise<readonly PeerMember[]> {
    const { raft, cluster } = this.#core;
    if (!raft.isLeader) return Promise.reject(errors.NotLeader);
    return Promise.resolve(cluster.removalBlockers(id));
  }

  prepareRemoval(): Promise<void> {
    return this.#core.cluster.departures.prepare(this.#core.id);
  }

  acceptCalls(caller: PeerCaller, connection: Connection): void {
    this.#core.peerCalls.accept(caller, connection);
  }

  duplicated(): void {
    this.#core.repair.duplicated();
  }

  unreachable(id: bigint): void {
    this.#core.driver.unreachable(id);
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    this.#core.snapshots.sent(id, isFailure);
    this.#core.driver.snapshotSent(id, isFailure);
  }

  processGone(id: bigint): void {
    this.#core.elections.processGone(id);
  }

  removedByPeers(): void {
    const { repair, cluster } = this.#core;
    repair.checkRemoval(() => cluster.removalReported());
  }
}

export async function hashForPeer(
  { id, state }: { readonly id: bigint; readonly state: CurrentState },
  revision: number,
): Promise<PeerHash> {
  // Refuse to hash while quarantined, or etcd's corruption check would stop the whole cluster.
  if (state.current.alarmSet.scoped.includes(id)) throw errors.MemberQuarantined;
  const outcome = await state.current.hashKv(revision);
  if (outcome instanceof EtcdError) throw outcome;
  return { ...outcome, revision: state.current.store.currentRevision };
}
