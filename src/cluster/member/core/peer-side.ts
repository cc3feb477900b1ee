/** Handles requests from peers (io/peers.ts) by routing each to the component that serves it. */
import { assert } from "#base";
import { EtcdError, errors } from "#errors";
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
} from "#io";
import { AlarmType, type Message, MessageType } from "#wire";
import type { ClusterService } from "./cluster/cluster-service.ts";
import type { Ports } from "./feature.ts";
import type { Driver } from "./replication/driver.ts";
import type { Snapshots } from "./snapshot/snapshots.ts";
import type { CurrentState } from "./store/state-ref.ts";
import type { MembershipChange } from "./common/types.ts";
import { promised } from "./common/waiter.ts";

export interface PeerSideOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly serverVersion: string;
  readonly state: CurrentState<"alarmSet" | "machine" | "store" | "hashKv">;
  readonly incarnation: () => string | undefined;
  readonly origin: () => ClusterOrigin | undefined;
  readonly tokenId: string | undefined;
  readonly keptMinorVersion: number | undefined;
}

/** Components that send through the network, and so are built after it and after its handler. */
export interface PeerServices extends Pick<Ports, "leases" | "repair"> {
  readonly driver: Pick<Driver, "isLeader" | "leader" | "receive" | "snapshotSent" | "unreachable">;
  readonly snapshots: Pick<Snapshots, "offset" | "receive" | "sent">;
  readonly cluster: Pick<
    ClusterService,
    "elections" | "promote" | "removalBlockers" | "removalReported"
  >;
}

export class PeerSide implements PeerHandler {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly #options: PeerSideOptions;
  #services!: PeerServices;

  constructor(options: PeerSideOptions) {
    this.id = options.id;
    this.clusterId = options.clusterId;
    this.#options = options;
  }

  /** Called once, before the network delivers anything. */
  attach(services: PeerServices): void {
    assert(this.#services === undefined, "the peer handler is already attached");
    this.#services = services;
  }

  get incarnation(): string | undefined {
    return this.#options.incarnation();
  }

  get origin(): ClusterOrigin | undefined {
    return this.#options.origin();
  }

  admits(caller: PeerCaller): boolean {
    return this.#services.repair.peers.admits(caller);
  }

  report(): PeerReport {
    const { id, clusterId, incarnation, origin } = this;
    const { tokenId, keptMinorVersion } = this.#options;
    const { leader, isLeader } = this.#services.driver;
    const { store, alarmSet, machine } = this.#options.state.current;
    const tokenIds = machine.stored.tokenId.text?.split(",") ?? [];
    const replacing = alarmSet.list().filter(({ alarm }) => alarm === AlarmType.TIME_TRAVEL);
    return {
      id,
      clusterId,
      incarnation,
      leader,
      isLeader,
      isHoldfast: true,
      members: this.members(),
      data: { keys: store.keyCount, revision: store.currentRevision },
      replacing: replacing.map(({ memberId }) => memberId),
      origin,
      holdsData: machine.holdsData,
      // Add this member's cluster token hash, which it cannot publish while there is no leader.
      tokenIds: [...new Set([...tokenIds, ...(tokenId ? [tokenId] : [])])],
      keptMinorVersion,
    };
  }

  receive(message: Message): Receipt {
    // Check the incarnation before removal: the same ID in another incarnation is another member.
    if (!this.#services.repair.peers.isOfThisIncarnation(message)) return "taken";
    if (this.isRemoved(message.from)) return "senderRemoved";
    // A snapshot message without its data would make Raft restore a state that never arrived.
    if (message.type === MessageType.SNAP) return "notForMe";
    return this.#services.driver.receive(message);
  }

  receiveSnapshot(arrival: SnapshotArrival): Promise<void> {
    if (!this.#services.repair.peers.isOfThisIncarnation(arrival.message)) {
      return Promise.reject(new Error("the snapshot belongs to another incarnation"));
    }
    return this.#services.snapshots.receive(arrival);
  }

  snapshotOffset(
    from: bigint,
    index: number,
    term: number,
    format?: SnapshotFormat,
  ): Promise<number> {
    return this.#services.snapshots.offset({ from, index, term, ...(format && { format }) });
  }

  isRemoved(id: bigint): boolean {
    return this.#options.state.current.machine.isRemovedMember(id);
  }

  members(): readonly PeerMember[] {
    return this.#options.state.current.machine.members();
  }

  versions(): PeerVersions {
    const { state, serverVersion } = this.#options;
    const cluster = state.current.machine.clusterVersion ?? "not_decided";
    return { server: serverVersion, cluster };
  }

  renewForPeer(leaseId: bigint): Promise<number> {
    return promised((waiter) => {
      if (!this.#services.leases.renewHere(leaseId, waiter)) {
        waiter.refused(errors.NotPrimaryLessor);
      }
    });
  }

  leaseTimesForPeer(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer> {
    return promised((waiter) => {
      if (!this.#services.leases.timesHere(leaseId, withKeys, waiter)) {
        waiter.refused(errors.NotPrimaryLessor);
      }
    });
  }

  async promoteForPeer(learnerId: bigint): Promise<readonly PeerMember[]> {
    const { driver, cluster } = this.#services;
    if (!driver.isLeader) throw errors.NotLeader;
    const change = await promised<MembershipChange>((waiter) => cluster.promote(learnerId, waiter));
    return change.members;
  }

  async hashKvForPeer(revision: number): Promise<PeerHash> {
    const { state } = this.#options;
    // Give no hash while quarantined, or etcd's corruption check would stop the whole cluster.
    if (state.current.alarmSet.scoped.includes(this.id)) throw errors.MemberQuarantined;
    const outcome = await state.current.hashKv(revision);
    if (outcome instanceof EtcdError) throw outcome;
    return { ...outcome, revision: state.current.store.currentRevision };
  }

  replaceForPeer(lost: LostMember, from: bigint): Promise<readonly PeerMember[]> {
    return this.#services.repair.peers.replace(lost, from);
  }

  blockersForPeer(id: bigint): Promise<readonly PeerMember[]> {
    const { driver, cluster } = this.#services;
    if (!driver.isLeader) return Promise.reject(errors.NotLeader);
    return Promise.resolve(cluster.removalBlockers(id));
  }

  duplicated(): void {
    this.#services.repair.rollback.duplicated();
  }

  unreachable(id: bigint): void {
    this.#services.driver.unreachable(id);
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    this.#services.snapshots.sent(id, isFailure);
    this.#services.driver.snapshotSent(id, isFailure);
  }

  processGone(id: bigint): void {
    this.#services.cluster.elections.processGone(id);
  }

  removedByPeers(): void {
    const { repair, cluster } = this.#services;
    repair.peers.checkRemoval(() => cluster.removalReported());
  }
}
